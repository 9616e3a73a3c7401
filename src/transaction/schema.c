/* SPDX-License-Identifier: MIT */
/* Installing and pruning the guards' tables. */
#include "transaction/dialects/dialects.h"

int hf_install_guards(hf_db db, hf_error *err)
{
    const hf__scope_dialect *dialect;
    hf__session              session;
    int                      status = hf__session_init(&session, db);

    if (status == HF_OK && (status = hf__scope_dialect_of(&session, &dialect)) == HF_OK)
        status = dialect->install(&session);
    return hf__session_end(&session, status, err);
}

int hf_prune_guards(hf_db db, hf_error *err)
{
    const hf__scope_dialect *dialect;
    hf__session              session;
    int                      status = hf__session_init(&session, db);

    if (status == HF_OK && (status = hf__scope_dialect_of(&session, &dialect)) == HF_OK && dialect->prune != NULL)
        status = hf__session_run(&session, dialect->prune);
    return hf__session_end(&session, status, err);
}
