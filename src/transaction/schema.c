/* SPDX-License-Identifier: MIT */
/* Installing and pruning the guards' tables. */
#include <stdio.h>

#include "base/error.h"
#include "base/options.h"
#include "transaction/dialects/dialects.h"

#define SILENCE_MAX_MS 86400000

static int install(hf__session *session, const hf__scope_dialect *dialect, const hf_install_options *given)
{
    hf_install_options options;
    char               sql[64];
    int status = hf__options_copy(&options, sizeof options, given, "the options of the installation", &session->err);

    if (status != HF_OK)
        return status;
    if (options.take_over_ms < 0 || options.take_over_ms > SILENCE_MAX_MS || options.take_over_ms % 1000 != 0)
        return hf__fail(&session->err, HF_EINVALID, "take_over_ms must be whole seconds up to a day, such as 30000");
    if (options.take_over_ms != 0 && dialect->take_over == NULL)
        return hf__fail(&session->err, HF_EINVALID, "only PostgreSQL and MySQL have take-over; leave out take_over_ms");
    if ((status = dialect->install(session)) != HF_OK || options.take_over_ms == 0)
        return status;
    snprintf(sql, sizeof sql, "%s(%d)", dialect->take_over, (int)(options.take_over_ms / 1000));
    return hf__session_run(session, sql);
}

int hf_install_guards(hf_db db, hf_error *err)
{
    return hf_install_guards_with(db, NULL, err);
}

int hf_install_guards_with(hf_db db, const hf_install_options *options, hf_error *err)
{
    const hf__scope_dialect *dialect;
    hf__session              session;
    int                      status = hf__session_init(&session, db);

    if (status == HF_OK && (status = hf__scope_dialect_of(&session, &dialect)) == HF_OK)
        status = install(&session, dialect, options);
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
