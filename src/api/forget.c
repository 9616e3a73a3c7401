/* SPDX-License-Identifier: MIT */
/* hf_forget() and hf_force() take the name as a plain mutex, and remove the mark during that grant (contract 30). */
#include "api/forget.h"

#include <poll.h>
#include <sys/param.h>

#include "api/handle.h"
#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/series.h"
#include "core/grants/accessors.h"
#include "core/grants/forced_claim.h"
#include "core/machines/release.h"
#include "core/machines/wait_status.h"
#include "jobs/runs/state.h"

#define RETRY_MS 100

typedef struct forget {
    hf_lock       *once;
    bool           keeps_name;
    int64_t        until_us;
    const hf_stop *stop;
    hf_error      *err;
} forget;

static int64_t wait_left_ms(const forget *f)
{
    return f->until_us == HF_NEVER_US ? HF_FOREVER : hf__ms_until(f->until_us, hf__now_us());
}

/* A store never shortens a lease, so a claim that is kept must not begin with a longer one than its run. But a
 * period needs the watchdog's lease, since it is held during the wait for its job's name. */
static int64_t plain_lease_ms(const forget *f)
{
    int64_t lease_ms = hf__lock_lease_ms(f->once);

    return f->keeps_name && f->once->extension == NULL && lease_ms < f->once->client->watchdog_ms ? lease_ms : 0;
}

static int take_plain(const forget *f, hf_lock **mutex, const char *name)
{
    const hf_options *options = HF_OPTIONS(.owner = HF_OWNER_HANDLE, .note = f->once->note, .fair = f->once->fair,
                                           .lease_ms = plain_lease_ms(f), .derived = 1);
    int               status = hf_mutex(mutex, f->once->client, name, options, f->err);

    return status == HF_OK ? hf_acquire_stoppable(*mutex, wait_left_ms(f), f->stop, NULL, f->err) : status;
}

static int fail_lost(hf_error *err)
{
    return hf__fail(err, HF_BUSY, "the name was lost before its mark was removed; call again");
}

static int send_forget(hf_lock *mutex, hf_error *err)
{
    char       claim[HF_ID_HEX] = "";
    hf_request request = {
        .verb = HF_VERB_BREAK, .name = mutex->name, .breaking = {.claim_hex = claim, .forgets = true}};
    const hf__held_grant *held;
    int                   status;

    hf__client_lock(mutex->client);
    held = hf__caller_grant(mutex); /* NULL if the client was closed, which the call reports */
    if (held != NULL)
        hf__id_hex(&held->claim.id, claim);
    hf__client_unlock(mutex->client);
    status = hf__call_admin(mutex->client, &request, err);
    return status == HF_OK && !request.verdict.found ? fail_lost(err) : status;
}

/* With a minimum hold the claim would outlast its completion, and a late copy of the request could remove that mark. */
static void keep_claim(hf_lock *once, hf_lock *mutex)
{
    hf__held_grant *held;

    if (once->min_hold_ms > 0)
        return;
    hf__client_lock(once->client);
    if (!once->client->closed && (held = hf__caller_grant(mutex)) != NULL) {
        hf__forced_claim_keep(once, held);
        hf__release_forget(held);
    }
    hf__client_unlock(once->client);
}

/* The request is repeated under the same grant. Under a new one, it could remove the mark of the run that its first
 * copy has permitted. For the same reason, the claim is then not kept for that run. */
static int remove_mark(const forget *f, hf_lock *mutex)
{
    bool repeated = false;
    int  status;

    if (hf_left(mutex) == 0)
        return fail_lost(f->err);
    while ((status = send_forget(mutex, f->err)) < 0 && hf_error_is_temporary(f->err) && wait_left_ms(f) > 0 &&
           hf_left(mutex) > 0) {
        repeated = true;
        poll(NULL, 0, (int)MIN(wait_left_ms(f), RETRY_MS));
        if (hf_stop_requested(f->stop))
            return hf__fail(f->err, HF_CANCELLED, "the wait was cancelled; the mark may have been removed");
    }
    if (status == HF_OK && f->keeps_name && !repeated)
        keep_claim(f->once, mutex);
    return status;
}

static int forget_name(const forget *f)
{
    hf_lock *mutex = NULL;
    int      status = take_plain(f, &mutex, f->once->name);

    if (status == HF_OK)
        status = remove_mark(f, mutex);
    hf_free(mutex);
    return status;
}

/* A job's mark stays while a run of another period keeps the caller from running this one. */
static int forget_period(const forget *f)
{
    hf__period current = hf__job_current_period(hf__job_handle_of(f->once));
    hf_period  period;
    hf_lock   *of_period = NULL, *of_name = NULL;
    int        status;

    hf__job_describe_period(&period, f->once->name, &current);
    status = take_plain(f, &of_period, period.name);
    if (status == HF_OK)
        status = take_plain(f, &of_name, f->once->name);
    if (status == HF_OK)
        status = remove_mark(f, of_period);
    if (status == HF_OK) {
        hf__client_lock(f->once->client);
        hf__job_handle_of(f->once)->forgotten_ms = current.start_ms;
        hf__client_unlock(f->once->client);
    }
    hf_free(of_name);
    hf_free(of_period);
    return status;
}

static int check_and_forget(forget *f, int64_t wait_ms)
{
    hf_lock *lock = f->once;
    int      status = hf__lock_check(lock, f->err);

    if (status != HF_OK)
        return status;
    if (!lock->once || wait_ms < 0)
        return hf__fail(f->err, HF_EINVALID, "%s needs a handle of hf_once, and a wait of 0 or more",
                        f->keeps_name ? "hf_force" : "hf_forget");
    hf__client_lock(lock->client);
    hf__forced_claim_release(lock);
    hf__client_unlock(lock->client);
    bool waits_for_period = wait_ms == HF_FOREVER && lock->extension != NULL;
    f->until_us = hf__after_ms(hf__now_us(), waits_for_period ? lock->extension->default_wait_ms(lock) : wait_ms);
    status = lock->extension != NULL ? forget_period(f) : forget_name(f);
    if (status == HF_BUSY && waits_for_period)
        hf__note_period_end(f->err);
    return status;
}

/* The retries need an error to look at, also if the caller has none. */
static int run_forget(forget f, int64_t wait_ms, hf_error *err)
{
    hf_error failure;

    f.err = err != NULL ? err : &failure;
    return check_and_forget(&f, wait_ms);
}

int hf_force(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_error *err)
{
    return run_forget((forget){.once = lock, .keeps_name = true, .stop = stop}, wait_ms, err);
}

int hf_forget_stoppable(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_error *err)
{
    return run_forget((forget){.once = lock, .stop = stop}, wait_ms, err);
}

int hf_forget(hf_lock *lock, int64_t wait_ms, hf_error *err)
{
    return hf_forget_stoppable(lock, wait_ms, NULL, err);
}

/* Returns whether there was a mark. The claim of a run in progress, or of a dead writer, would block the record. */
static bool forget_record(hf__series *s, const char *name)
{
    hf_lock *record = NULL;

    if (hf__series_mark(s, name).name_len == 0 ||
        !hf__series_run(s, &(hf_request){.verb = HF_VERB_BREAK, .name = name}))
        return false;
    s->status = hf_once(&record, s->client, name, HF_ONCE_OPTIONS(.keep_ms = HF_LEASE_MIN_MS), HF_OPTIONS(.derived = 1),
                        &s->err);
    if (s->status == HF_OK)
        s->status = hf_forget(record, INT64_C(2) * HF_JOB_RECORD_LEASE_MS, &s->err);
    hf_free(record);
    return true;
}

/* The counter goes last, so that a repeated call finds what is left. */
static bool forget_runs(hf__series *s, const char *job, const char *counter, bool other)
{
    char    name[HF_NAME_MAX + 1];
    int64_t count = hf__series_mark(s, hf__job_record_name(name, job, counter)).tries;

    for (int64_t number = 1; number <= count && number <= HF_HISTORY_RING; number++)
        forget_record(s, hf__history_name(name, job, other, number));
    hf__series_ignore_refusal(s);
    return forget_record(s, hf__job_record_name(name, job, counter));
}

int hf__forget_job(hf_client *client, const char *job, int64_t *removed, hf_error *err)
{
    hf__series s = {.client = client};
    char       name[HF_NAME_MAX + 1];
    bool       was_expected = forget_record(&s, hf__job_record_name(name, job, HF_JOB_AWAITED)), has_run;

    forget_runs(&s, job, HF_HISTORY_OTHER, true);
    forget_record(&s, hf__job_record_name(name, job, HF_JOB_SEEN));
    hf__series_ignore_refusal(&s);
    has_run = forget_runs(&s, job, HF_JOB_BEGUN, false);
    forget_record(&s, hf__job_record_name(name, job, HF_JOB_DONE));
    if (removed != NULL)
        *removed = was_expected || has_run;
    return hf__series_end(&s, err);
}
