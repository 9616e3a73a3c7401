/* SPDX-License-Identifier: MIT */
/* One server of the run. It handles a request with hf_once(), or in the control with a mutex and its own mark. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/timing.h"
#include "run.h"

#define KEEP_MS 3600000
#define WAIT_MS 60000
#define SERVER_TIMEOUT_MS 20000
#define OPEN_TRIES 3

struct job {
    struct run *run;
    int         worker;
    struct key *key;
    hf_lock    *lock;
};

static void expect(bool expected, const hf_error *err)
{
    if (expected)
        return;
    fprintf(stderr, "%s: %s\n", hf_status_name(err->status), err->text);
    exit(2);
}

/* A stop during hf_open() can end the new session. */
hf_client *open_client(const struct run *run)
{
    hf_client *client = NULL;
    hf_error   err;

    for (int i = 0; i < OPEN_TRIES && client == NULL; i++)
        hf_open(&client, run->url, HF_CLIENT_OPTIONS(.watchdog_ms = LEASE_MS, .server_timeout_ms = SERVER_TIMEOUT_MS),
                &err);
    expect(client != NULL, &err);
    return client;
}

/* Every second key is bound to a request, for which the store also counts the tries. */
static hf_lock *make_lock(const struct run *run, hf_client *client, const struct key *key)
{
    int              number = (int)(key - run->keys);
    hf_once_options *once = HF_ONCE_OPTIONS(.keep_ms = KEEP_MS, .request = number % 2 == 0 ? "pay" : NULL);
    char             name[100];
    hf_lock         *lock;
    hf_error         err;

    snprintf(name, sizeof name, "%s/%d", run->prefix, number);
    int status =
        run->control ? hf_mutex(&lock, client, name, NULL, &err) : hf_once(&lock, client, name, once, NULL, &err);
    expect(status == HF_OK, &err);
    return lock;
}

static int64_t result_of(hf_lock *lock)
{
    int64_t result;

    return hf_result(lock, &result, sizeof result) == sizeof result ? result : -1;
}

int64_t read_mark(const struct run *run, hf_client *client, const struct key *key)
{
    if (run->control)
        return key->own_mark;

    hf_lock *lock = make_lock(run, client, key);
    int64_t  result = hf_acquire(lock, WAIT_MS, NULL, NULL) == HF_DONE ? result_of(lock) : 0;

    hf_free(lock);
    return result;
}

static void pass(const struct job *job, enum point point)
{
    int planned = atomic_exchange(&job->key->signals[point], 0);

    if (planned == SIGKILL)
        raise(SIGKILL);
    if (planned != SIGSTOP)
        return;
    job->run->stops++;
    job->run->stopped_on[job->worker] = job->key;
    raise(SIGSTOP);
    job->run->stopped_on[job->worker] = NULL;
}

static bool write_ledger(const struct job *job, int64_t fence)
{
    long long highest = job->key->ledger;

    while (highest <= fence)
        if (atomic_compare_exchange_weak(&job->key->ledger, &highest, fence)) {
            job->key->writes++;
            return true;
        }
    job->run->late_writes++;
    return false;
}

/* Returns true if the work succeeded and the lock was still held afterwards. No program can be more careful. */
static bool do_work(const struct job *job, int64_t fence)
{
    timing_sleep_ms(1);
    pass(job, BEFORE_LEDGER);
    if (!write_ledger(job, fence) || hf_left(job->lock) == 0)
        return false;
    pass(job, BEFORE_MARK);
    return true;
}

/* This and the next two functions return the answer to the request, or 0 if the worker must try again. */
static int64_t with_once(const struct job *job, int64_t fence)
{
    hf_error err;

    if (!do_work(job, fence)) {
        hf_release(job->lock, NULL);
        return 0;
    }
    int status = hf_complete(job->lock, &fence, sizeof fence, &err);
    expect(status == HF_OK || status == HF_LOST || status == HF_EUNREACHABLE, &err);
    if (status == HF_LOST) {
        job->key->unmarked = fence;
        job->run->late_marks++;
    }
    job->key->successes += status == HF_OK;
    return status == HF_OK ? fence : 0;
}

static int64_t with_own_mark(const struct job *job, int64_t fence)
{
    int64_t answer = job->key->own_mark;

    if (answer == 0 && do_work(job, fence)) {
        job->key->own_mark = answer = fence;
        job->key->successes++;
    }
    hf_release(job->lock, NULL);
    return answer;
}

static int64_t try_request(const struct job *job)
{
    hf_grant grant;
    hf_error err;
    int      status = hf_acquire(job->lock, WAIT_MS, &grant, &err);

    if (status == HF_DONE)
        return result_of(job->lock);
    if (status == HF_EUNREACHABLE)
        return 0;
    expect(status == HF_OK, &err);
    return job->run->control ? with_own_mark(job, grant.fence) : with_once(job, grant.fence);
}

static void handle(struct run *run, int worker, hf_client *client, struct key *key, int copy)
{
    struct request *request = &key->requests[copy];
    int64_t         answer;

    atomic_compare_exchange_strong(&request->worker, &(int){0}, worker + 1);
    if (request->worker != worker + 1 || request->answered)
        return;

    struct job job = {run, worker, key, make_lock(run, client, key)};
    while ((answer = try_request(&job)) == 0)
        timing_sleep_ms(10);
    atomic_compare_exchange_strong(&key->first_answer, &(long long){0}, answer);
    run->other_answers += answer != key->first_answer;
    request->answered = true;
    run->answered++;
    hf_free(job.lock);
}

void work(struct run *run, int worker)
{
    hf_client *client = open_client(run);

    for (int i = 0; i < run->key_count * CONCURRENT; i++)
        handle(run, worker, client, &run->keys[i / CONCURRENT], i % CONCURRENT);
    for (int i = 0; i < run->key_count; i++)
        handle(run, worker, client, &run->keys[i], CONCURRENT);
    hf_close(client, 1000);
}
