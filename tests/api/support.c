/* SPDX-License-Identifier: MIT */
/* Helpers that several groups use; see suite.h. */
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
