/* SPDX-License-Identifier: MIT */
#include "doctor/shared/grant.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/id.h"
#include "base/url/url.h"
#include "doctor/shared/trial.h"

#define NAME "holdfast-doctor"
#define LEASE_MS 10000
#define CLOCK_FENCE_MIN INT64_C(1000000000000000) /* a fence of this size is a time in microseconds */
#define CLOCKS_APART_US INT64_C(60000000)

static int acquire(hf_client *store, const char *name, int64_t lease_ms, hf_lock **lock, hf_error *err)
{
    int status = hf_mutex(lock, store, name, HF_OPTIONS(.lease_ms = lease_ms), err);

    if (status == HF_OK && (status = hf_acquire(*lock, HF_NOWAIT, NULL, err)) != HF_OK)
        hf_free(*lock);
    return status;
}

/* Redlock refuses a lease above its max-lease. The trial does not mind if a short one ends early. */
static int acquire_any_lease(hf_client *store, const char *name, hf_lock **lock, hf_error *err)
{
    int status = HF_EINVALID;

    for (int64_t ms = LEASE_MS; ms >= HF_LEASE_MIN_MS && status == HF_EINVALID; ms /= 10)
        status = acquire(store, name, ms, lock, err);
    return status;
}

/* A store keeps traces of each name, so only a trial that meets another one takes a new name. */
static int acquire_any_name(hf_client *store, hf_lock **lock, hf_error *err)
{
    int   status = acquire_any_lease(store, NAME, lock, err);
    hf_id id = {0};
    char  hex[HF_ID_HEX], name[sizeof NAME + HF_ID_HEX];

    if (status != HF_BUSY && status != HF_ECONFLICT)
        return status;
    hf__id_random(&id);
    hf__id_hex(&id, hex);
    snprintf(name, sizeof name, NAME "-%s", hex);
    return acquire_any_lease(store, name, lock, err);
}

/* An account of these stores may be limited to its own names. Their own checks find a right that it lacks for those. */
static bool has_rights_by_name(const hf_client *store)
{
    const char *url = hf_client_url(store);

    return strncmp(url, "red", strlen("red")) == 0 || strncmp(url, "kubernetes", strlen("kubernetes")) == 0;
}

/* Returns NULL if it has reported a failure. */
static hf_lock *take_grant(hf__exam *exam)
{
    hf_lock *lock;
    hf_error err;
    int      status = acquire_any_name(exam->store, &lock, &err);

    if (status == HF_OK)
        return lock;
    if (status == HF_EREFUSED && has_rights_by_name(exam->store))
        hf__report(&exam->findings, HF_NOTABLE, "grant",
                   "the store refuses the name " NAME ", so no grant was tried; allow that name: %s", err.text);
    else
        hf__report(&exam->findings, HF_DANGER, "grant", "the store grants no lock; mend this cause: %s", err.text);
    return NULL;
}

static void give_back(hf_lock *lock)
{
    hf_release(lock, NULL); /* after a failure, the lease ends by itself */
    hf_free(lock);
}

void hf__try_store(hf__exam *exam)
{
    hf_lock *lock = take_grant(exam);

    if (lock == NULL)
        return;
    hf__report(&exam->findings, HF_FINE, "grant", "the store has granted a lock");
    give_back(lock);
}

/* Every other kind of fence rises across all names of its store. */
static bool counts_each_name(const hf_client *store)
{
    hf_url url;

    if (hf__url_parse(&url, hf_client_url(store), NULL) != HF_OK)
        return false;
    const char *kind = hf__url_param(&url, "fence");
    bool        counts = kind != NULL && strcasecmp(kind, "redisson") == 0;
    hf__url_finish(&url);
    return counts;
}

/* The clocks of a cluster's servers differ a little, and each has names of its own. */
static bool is_only_a_slow_clock(int64_t fence, int64_t highest)
{
    return fence % HF_EPOCH_FENCES >= CLOCK_FENCE_MIN && highest - fence < CLOCKS_APART_US;
}

static void compare_fences(hf__exam *exam, int64_t fence, int64_t highest)
{
    if (fence >= highest)
        hf__report(&exam->findings, HF_FINE, "fences", "no guard has seen a higher fence than the store gives now");
    else if (fence / HF_EPOCH_FENCES == highest / HF_EPOCH_FENCES && counts_each_name(exam->store))
        hf__report(&exam->findings, HF_NOTABLE, "fences",
                   "with fence=redisson, each name counts by itself, so only the epochs were compared");
    else if (is_only_a_slow_clock(fence, highest))
        hf__report(&exam->findings, HF_NOTABLE, "fences",
                   "a guard has seen a fence that is %.3f s ahead of the store's clock; keep NTP running there",
                   (double)(highest - fence) / 1e6);
    else
        hf__report(&exam->findings, HF_DANGER, "fences",
                   "the store gives the fence %" PRId64 ", but a guard has seen %" PRId64 " and refuses lower ones; "
                   "unless that name is another store's, set epoch=%" PRId64 " in the URL of every client, as in "
                   "docs/operation/restore.md",
                   fence, highest, highest / HF_EPOCH_FENCES + 1);
}

/* Returns -1 if the account may not read the table. The row of a transaction lock has an empty stamp. */
static int64_t read_highest_fence(hf__exam *exam)
{
    char    digits[24];
    int64_t highest = 0;

    if (!hf__exam_value(exam, "SELECT max(substr(stamp, 38, 19)) FROM holdfast_guards", digits, sizeof digits))
        return -1;
    for (const char *at = digits; *at >= '0' && *at <= '9'; at++)
        if (ckd_mul(&highest, highest, 10) || ckd_add(&highest, highest, *at - '0'))
            return INT64_MAX;
    return highest;
}

static void try_stamp(hf__exam *exam, const char *name, hf_lock *lock, int64_t highest)
{
    char     stamp[HF_STAMP_SIZE];
    hf_error err;

    if (hf_stamp(lock, stamp, &err) != HF_OK) {
        hf__report(&exam->findings, HF_DANGER, "fences",
                   "the store's grants cannot pass a guard; on Redlock, add fence=majority to its URL: %s", err.text);
        return;
    }
    if (hf__try_stamp(exam, name, stamp))
        hf__report(&exam->findings, HF_FINE, "grant", "a grant of the store has passed the guard");
    if (highest >= 0)
        compare_fences(exam, hf_fence(lock), highest);
    else
        hf__report(&exam->findings, HF_NOTABLE, "fences",
                   "the store's fences were not compared with the guards'; grant SELECT on holdfast_guards");
}

/* The fences are read before the grant, so that none of them can be from a later grant of the same store. */
void hf__try_grant(hf__exam *exam, const char *name)
{
    if (exam->store == NULL)
        return;
    int64_t  highest = read_highest_fence(exam);
    hf_lock *lock = exam->status == HF_OK ? take_grant(exam) : NULL;
    if (lock == NULL)
        return;
    try_stamp(exam, name, lock, highest);
    give_back(lock);
}
