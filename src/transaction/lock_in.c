/* SPDX-License-Identifier: MIT */
/* hf_lock_in(): its arguments, its work, and the time for which it permits writes. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "base/options.h"
#include "base/threads/process_stats.h"
#include "base/time/clock.h"
#include "transaction/dialects/dialects.h"
#include "transaction/dialects/lock.h"
#include "transaction/values/digests.h"
#include "transaction/work.h"

typedef struct lock_plan {
    hf__lock_call            call;
    const char *const       *names;  /* of both kinds */
    const char             **joined; /* the memory of `names`, if some are shared */
    size_t                   count;
    hf_lock_in_options       options;
    const hf__scope_dialect *dialect;
    hf_tx                   *outer; /* the work that has made this call, or NULL */
    hf__session              session, spare;
    char                     shown[HF_SHOWN_NAMES];
} lock_plan;

static int attach_spare(lock_plan *plan)
{
    hf_db spare = plan->options.spare;

    if (spare.adapter == NULL && spare.connection == NULL)
        return HF_OK;
    if (hf__session_init(&plan->spare, spare) != HF_OK || spare.connection == plan->session.connection ||
        strcmp(plan->spare.adapter.dialect, plan->dialect->name) != 0)
        return hf__fail(&plan->session.err, HF_EINVALID,
                        "`spare` must be another connection to the same database, with no transaction open");
    plan->call.spare = &plan->spare;
    return HF_OK;
}

static int attach(lock_plan *plan, hf_db db, const hf_lock_in_options *options)
{
    hf_error *err = &plan->session.err;
    int       status = hf__session_attach(&plan->session, plan->outer != NULL ? hf__tx_connection(plan->outer) : db);

    if (status == HF_OK && plan->outer != NULL)
        status = hf__tx_require_open(plan->outer, err);
    if (status == HF_OK)
        status = hf__scope_dialect_of(&plan->session, &plan->dialect);
    if (status == HF_OK)
        status = hf__options_copy(&plan->options, sizeof plan->options, options, "the options of hf_lock_in", err);
    return status == HF_OK ? attach_spare(plan) : status;
}

/* Makes the plan's names those of both kinds. */
static int add_shared(lock_plan *plan)
{
    const hf_lock_in_options *options = &plan->options;
    hf__buffer               *lists = &plan->call.lists;
    hf__buffer                shared = {0};

    int status = plan->count > 0 ? hf__digests_of(lists, plan->names, plan->count, &plan->session.err) : HF_OK;
    if (status == HF_OK)
        status = hf__digests_of(&shared, options->shared, options->shared_count, &plan->session.err);
    if (status == HF_OK)
        hf__buffer_print(lists, "%s', '%s", plan->count > 0 ? "" : "-", shared.bytes);
    hf__buffer_finish(&shared);
    if (status != HF_OK)
        return status;
    if (lists->failed || (plan->joined = calloc(plan->count + options->shared_count, sizeof *plan->joined)) == NULL)
        return hf__session_out_of_memory(&plan->session);
    for (size_t i = 0; i < plan->count + options->shared_count; i++)
        plan->joined[i] = i < plan->count ? plan->names[i] : options->shared[i - plan->count];
    plan->names = plan->joined;
    plan->count += options->shared_count;
    return HF_OK;
}

static int prepare_call(lock_plan *plan, const char *const names[], size_t count, int64_t wait_ms)
{
    if (wait_ms < 0)
        return hf__fail(&plan->session.err, HF_EINVALID, "the wait must not be negative");
    plan->names = names;
    plan->count = count;
    plan->call.wait = hf__wait_begin(wait_ms, NULL);
    plan->call.scope = plan->outer != NULL ? hf__tx_scope(plan->outer) : NULL;
    int status = plan->options.shared_count > 0 ? add_shared(plan) : HF_OK;
    if (status == HF_OK)
        status = hf__digests_of(&plan->call.digests, plan->names, plan->count, &plan->session.err);
    if (status == HF_OK)
        hf__names_show(plan->shown, plan->names, plan->count);
    return status;
}

/* An outer hf_transact() counts the outcome itself. */
static int lock_and_count(lock_plan *plan)
{
    int64_t  begun_us = hf__now_us();
    uint64_t rows = hf__prefixes_begin_wait(&hf__process_stats_lock()->prefixes, plan->names, plan->count);

    hf__process_stats_unlock();
    int                status = plan->dialect->lock(&plan->call);
    hf__process_stats *stats = hf__process_stats_lock();
    hf__prefixes_end_wait(&stats->prefixes, rows, plan->names, plan->count, hf__now_us() - begun_us, status);
    stats->counters.busy += status == HF_BUSY && plan->call.scope == NULL;
    hf__process_stats_unlock();
    return status;
}

/* On PostgreSQL, an outer call has its own proof. On MySQL, the tag also stands for the permission to write. */
static int choose_tag(lock_plan *plan)
{
    hf_id id;

    if (plan->options.work == NULL || (plan->dialect == &hf__scope_postgresql && plan->outer != NULL))
        return HF_OK;
    if (!hf__id_random(&id))
        return hf__fail(&plan->session.err, HF_EEXHAUSTED, "the system has no random bytes");
    hf__id_hex(&id, plan->call.tag);
    return HF_OK;
}

static int run_work(lock_plan *plan)
{
    if (plan->outer != NULL)
        return hf__tx_work_run_inside(plan->outer, plan->options.work, plan->options.arg, &plan->session.err);
    return hf__tx_work_run(&plan->session, NULL, plan->options.work, plan->options.arg);
}

static int run(lock_plan *plan)
{
    int status = choose_tag(plan);

    if (plan->outer != NULL)
        hf__tx_session(plan->outer)->added_rows += plan->count;
    else if (plan->call.spare != NULL && plan->dialect == &hf__scope_mysql)
        hf__sweep_now_and_then(plan->call.spare, plan->count);
    if (status != HF_OK || (status = lock_and_count(plan)) != HF_OK)
        return status;
    if (plan->dialect != &hf__scope_sqlite)
        hf__session_expose(plan->outer != NULL ? hf__tx_session(plan->outer) : &plan->session);
    if (plan->options.work == NULL)
        return HF_OK;
    status = run_work(plan);
    if (plan->dialect == &hf__scope_mysql)
        return hf__lock_end_on_mysql(&plan->call, status);
    return plan->dialect == &hf__scope_postgresql ? hf__lock_end_on_postgresql(&plan->call, status) : status;
}

int hf_lock_in(hf_db db, const char *const names[], size_t count, int64_t wait_ms, const hf_lock_in_options *options,
               hf_error *err)
{
    lock_plan plan = {.call = {.session = &plan.session, .shown = plan.shown}, .outer = hf__tx_of(db)};
    int       status = attach(&plan, db, options);

    if (status == HF_OK && (status = prepare_call(&plan, names, count, wait_ms)) == HF_OK)
        status = run(&plan);
    if (status != HF_OK && plan.outer != NULL)
        hf__tx_fail_with(plan.outer, &plan.session.err);
    hf__buffer_finish(&plan.call.digests);
    hf__buffer_finish(&plan.call.lists);
    free(plan.joined);
    (void)hf__session_end(&plan.spare, HF_OK, NULL);
    return hf__session_end(&plan.session, status, err);
}
