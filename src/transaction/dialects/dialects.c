/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/dialects.h"

#include <string.h>

#include "base/error.h"

int hf__scope_dialect_of(hf__session *session, const hf__scope_dialect **dialect)
{
    static const hf__scope_dialect *const all[] = {&hf__scope_postgresql, &hf__scope_mysql, &hf__scope_sqlite, NULL};

    for (size_t i = 0; (*dialect = all[i]) != NULL; i++)
        if (strcmp(all[i]->name, session->adapter.dialect) == 0)
            return HF_OK;
    return hf__fail(&session->err, HF_EINVALID, "the adapter's dialect is \"%.40s\"; use postgresql, mysql or sqlite",
                    session->adapter.dialect);
}
