/* SPDX-License-Identifier: MIT */
/* The public functions of latches. A listing blocks its caller, so a non-blocking wait needs a thread. */
#include "jobs/latch/latch.h"

#include <stdlib.h>
#include <string.h>

#include "api/handle.h"
#include "base/error.h"
#include "base/options.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/drivers/worker.h"
#include "jobs/runs/state.h"

static int fail_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a latch");
}

/* hf_once() checks the store, the period, and whether the longest name has room for it. The handle writes
 * no mark, so any keep_ms and any name will do. */
static int make_handle(hf_latch *latch, hf_client *client, const char *const names[], size_t count,
                       const hf_latch_options *options, hf_error *err)
{
    const char *longest = "";

    for (size_t i = 0; i < count; i++) {
        if (names[i] == NULL || names[i][0] == '\0')
            return hf__fail(err, HF_EINVALID, "name %zu of the %zu to wait for is empty", i + 1, count);
        if (strlen(names[i]) > strlen(longest))
            longest = names[i];
    }
    return hf_once(&latch->handle, client, longest,
                   HF_ONCE_OPTIONS(.keep_ms = options->every == NULL ? HF_LEASE_MIN_MS : 0, .every = options->every,
                                   .zone = options->zone, .offset_ms = options->offset_ms,
                                   .begun_ms = options->every != NULL ? options->begun_ms : 0,
                                   .period = options->period),
                   HF_OPTIONS(.derived = 1), err);
}

static int compare_name(const void *name, const void *work)
{
    return strcmp(name, ((const hf__work *)work)->name);
}

static int compare_works(const void *a, const void *b)
{
    return compare_name(((const hf__work *)a)->name, b);
}

static void drop_repeated(hf_latch *latch)
{
    size_t kept = 1;

    qsort(latch->works, latch->count, sizeof *latch->works, compare_works);
    for (size_t i = 1; i < latch->count; i++) {
        if (compare_works(&latch->works[kept - 1], &latch->works[i]) == 0)
            free(latch->works[i].name);
        else
            latch->works[kept++] = latch->works[i];
    }
    latch->count = kept;
}

static int add_works(hf_latch *latch, const char *const names[], size_t count, const hf_latch_options *options,
                     hf_error *err)
{
    hf__period period =
        options->every != NULL ? hf__job_current_period(hf__job_handle_of(latch->handle)) : (hf__period){0};
    int64_t now_ms = hf__wall_us() / HF_US_PER_MS;
    int64_t begun_ms = options->begun_ms > 0 && options->begun_ms < now_ms ? options->begun_ms : now_ms;

    if (hf__every_is_cron(latch->consumer.period.every))
        begun_ms = latch->consumer.period.scheduled_ms;
    latch->works = calloc(count, sizeof *latch->works);
    latch->items = calloc(count, sizeof *latch->items);
    if (latch->works == NULL || latch->items == NULL)
        return fail_memory(err);
    for (size_t i = 0; i < count; latch->count = ++i)
        if (!hf__work_init(&latch->works[i], names[i], options->every != NULL ? &period : NULL, begun_ms,
                           &latch->consumer))
            return fail_memory(err);
    drop_repeated(latch);
    latch->needed = options->needed > 0 ? options->needed : latch->count;
    if (latch->needed > latch->count)
        return hf__fail(err, HF_EINVALID, "cannot wait for %zu of %zu different names", latch->needed, latch->count);
    return HF_OK;
}

static int set_consumer(hf_latch *latch, const hf_latch_options *options, hf_error *err)
{
    const hf_lock *consumer = options->consumer;
    int            status;

    if (consumer == NULL)
        return HF_OK;
    if ((status = hf__lock_check(consumer, err)) != HF_OK)
        return status;
    if (consumer->extension == NULL || options->every != NULL)
        return hf__fail(err, HF_EINVALID, "a latch's consumer is the handle of a periodic job, and excludes `every`");
    latch->consumer.period = hf__job_current_period(hf__job_handle_of(consumer));
    if (hf__every_is_cron(latch->consumer.period.every)) {
        latch->consumer.is_named = hf__job_handle_of(consumer)->named.label[0] != '\0';
        return HF_OK;
    }
    if (!options->reuse && (latch->consumer_name = strdup(consumer->name)) == NULL)
        return fail_memory(err);
    return HF_OK;
}

int hf_latch_new(hf_latch **latch, hf_client *client, const char *const names[], size_t count,
                 const hf_latch_options *options, hf_error *err)
{
    hf_latch_options copy;
    hf_latch        *made;
    int              status;

    if (latch != NULL)
        *latch = NULL;
    if (latch == NULL || names == NULL || count == 0)
        return hf__fail(err, HF_EINVALID, "a latch needs at least one name");
    if ((status = hf__options_copy(&copy, sizeof copy, options, "hf_latch_options", err)) != HF_OK)
        return status;
    if ((made = calloc(1, sizeof *made)) == NULL)
        return fail_memory(err);
    hf__latch_init(made, client);
    status = make_handle(made, client, names, count, &copy, err);
    if (status == HF_OK)
        status = set_consumer(made, &copy, err);
    if (status == HF_OK)
        status = add_works(made, names, count, &copy, err);
    if (status == HF_OK)
        *latch = made;
    else
        hf_latch_free(made);
    return status;
}

static void join_thread(hf_latch *latch)
{
    if (latch->has_thread && hf__lock_check(latch->handle, NULL) == HF_OK)
        pthread_join(latch->thread, NULL);
    latch->has_thread = false;
}

void hf_latch_free(hf_latch *latch)
{
    if (latch == NULL)
        return;
    latch->freed = true;
    join_thread(latch);
    hf_free(latch->handle);
    for (size_t i = 0; i < latch->count; i++)
        free(latch->works[i].name);
    free(latch->works);
    free(latch->items);
    free(latch->consumer_name);
    free(latch);
}

bool hf_latch_is_done(const hf_latch *latch, const char *name)
{
    const hf__work *work = NULL;

    if (latch != NULL && name != NULL)
        work = bsearch(name, latch->works, latch->count, sizeof *work, compare_name);
    return work != NULL && work->state == HF__WORK_DONE;
}

static int begin_wait(hf_latch *latch, int64_t wait_ms, const hf_stop *stop, hf_error *err)
{
    int status = hf__lock_check(latch->handle, err);

    if (status != HF_OK)
        return status;
    if (wait_ms < 0 || atomic_exchange(&latch->waiting, true))
        return hf__fail(err, HF_EINVALID, "a latch has one wait at a time, of 0 ms or more");
    join_thread(latch);
    latch->until_us = hf__after_ms(hf__now_us(), wait_ms);
    latch->stop = stop;
    return HF_OK;
}

int hf_latch_wait(hf_latch *latch, int64_t wait_ms, const hf_stop *stop, hf_error *err)
{
    hf_error last;
    int      status;

    if (latch == NULL)
        return hf__fail(err, HF_EINVALID, "the latch is NULL");
    if ((status = begin_wait(latch, wait_ms, stop, err)) != HF_OK)
        return status;
    status = hf__latch_wait(latch, &last);
    latch->waiting = false;
    if (status != HF_OK && err != NULL)
        *err = last;
    return status;
}

/* Each hf_latch_wait_start() starts a thread hf-latch, which polls the marks and passes the outcome to the worker. */
static void *wait_on_thread(void *arg)
{
    hf_latch *latch = arg;
    hf_error  err = {0};
    int       status = hf__latch_wait(latch, &err);

    hf__worker_post(latch->op, status, &err);
    return NULL;
}

static void pass_outcome(hf_lock *handle, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    hf_latch *latch = arg;

    (void)handle, (void)grant;
    latch->waiting = false;
    latch->done(NULL, status, NULL, err, latch->arg);
}

/* The mutex holds the outcome back until the thread is noted. */
static void start_thread(hf_latch *latch)
{
    hf_client *client = latch->handle->client;
    hf_error   err;
    bool       started;

    hf__client_lock(client);
    started = latch->has_thread = hf__thread_start(&latch->thread, wait_on_thread, latch, "hf-latch") == 0;
    hf__client_unlock(client);
    if (!started)
        hf__worker_post(latch->op, hf__fail(&err, HF_EEXHAUSTED, "cannot start the thread of a latch"), &err);
}

int hf_latch_wait_start(hf_latch *latch, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg)
{
    int status = latch != NULL && done != NULL ? begin_wait(latch, wait_ms, stop, NULL) : HF_EINVALID;

    if (status != HF_OK)
        return status;
    latch->done = done;
    latch->arg = arg;
    status = hf__worker_reserve(&latch->op, latch->handle, pass_outcome, latch);
    if (status == HF_OK)
        start_thread(latch);
    else
        latch->waiting = false;
    return status;
}
