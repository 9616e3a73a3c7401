/* SPDX-License-Identifier: MIT */
/* Helpers that several groups use; see suite.h. */
#include <string.h>

#include "suite.h"

hf_client *open_client(void)
{
    return must_open_with(CLIENT_OPTIONS());
}

hf_snapshot stats_of(hf_client *client)
{
    hf_snapshot stats = {.size = sizeof(stats)};

    assert_status(HF_OK, hf_stats(client, &stats));
    return stats;
}

void assert_claims(hf_client *client, const char *name, int held, int waiting)
{
    if (store_is("redlock:"))
        must_reach(client, name, held, waiting);
    else
        must_hold(client, name, held, waiting);
}

void run_pair_case(void **state)
{
    const pair_case *test = *state;
    hf_client       *a = open_client(), *b = open_client();
    hf_error         err;
    int              status = test->probe(a, &err);

    if (status == HF_EUNSUPPORTED && (store_is("redlock:") || store_is("zookeeper:"))) {
        assert_non_null(strstr(err.text, "has no "));
        assert_non_null(strstr(strstr(err.text, "has no "), ": ")); /* the reason follows */
    } else {
        assert_status_err(HF_OK, status, &err);
        test->run(a, b);
    }
    must_close(a);
    must_close(b);
}

static void assert_no_queues(void)
{
    hf_client *client = open_client();
    hf_lock   *lock;

    assert_status(HF_EUNSUPPORTED, hf_mutex(&lock, client, "probe", HF_OPTIONS(.fair = true), NULL));
    assert_status(HF_EUNSUPPORTED, hf_semaphore(&lock, client, "probe", 2, NULL, NULL));
    must_close(client);
}

void run_queue_case(void **state)
{
    const queue_case *test = *state;

    if (store_is("redlock:"))
        assert_no_queues();
    else
        test->run(state);
}

int probe_once(hf_client *client, hf_error *err)
{
    hf_lock *lock;
    int      status = hf_once(&lock, client, "probe", FOR_A_DAY(), NULL, err);

    hf_free(lock);
    return status;
}

int probe_tokens(hf_client *client, hf_error *err)
{
    hf_lock *lock = must_mutex(client, "probe", NULL);
    char     token[HF_TOKEN_SIZE];
    int      status = hf_detach(lock, 0, token, err);

    hf_free(lock);
    return status == HF_NOT_OWNER ? HF_OK : status;
}

hf_lock *must_once(hf_client *client, const char *name, const hf_once_options *once, const hf_options *options)
{
    hf_lock *lock;
    hf_error err;

    assert_status_err(HF_OK, hf_once(&lock, client, name, once != NULL ? once : FOR_A_DAY(), options, &err), &err);
    return lock;
}

void store_status(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock, (void)grant, (void)err;
    *(int *)arg = status;
}

void record_loss(hf_lock *lock, void *arg)
{
    loss_record *record = arg;

    record->at_us = now_us();
    record->lock = lock;
    record->thread = pthread_self();
    __atomic_add_fetch(&record->calls, 1, __ATOMIC_RELEASE);
}

int loss_count(const loss_record *record)
{
    return __atomic_load_n(&record->calls, __ATOMIC_ACQUIRE);
}

void wait_for_loss(const loss_record *record)
{
    WAIT_UNTIL(loss_count(record) > 0);
    assert_int_equal(loss_count(record), 1);
}
