/* SPDX-License-Identifier: MIT */
/* The mock store. One mutex guards its rows, and no thread sleeps while holding it. */
#include "mock_store.h"

#include <errno.h>
#include <string.h>

#include <holdfast/store.h>

#define ROWS 64
#define AGAIN_MS 20

mock_settings mock;

typedef struct row {
    hf_id   id;
    char    name[64];
    bool    shared;
    int64_t fence, expires_us;
} row;

typedef struct mock_store {
    hf_store    base;
    hf_request *waiting; /* mock-deferred: the renewal that close() completes */
} mock_store;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static row             rows[ROWS];
static atomic_llong    clock_us; /* how far the store's clock is set back */
static int64_t         fences;

static bool holds_name(const row *r, const char *name, int64_t at_us)
{
    return r->expires_us > at_us && strcmp(r->name, name) == 0;
}

static row *find(const hf_id *id, int64_t at_us)
{
    for (int i = 0; i < ROWS; i++)
        if (rows[i].expires_us > at_us && memcmp(&rows[i].id, id, sizeof(*id)) == 0)
            return &rows[i];
    return NULL;
}

static bool fits(const hf_claim *claim, int64_t at_us)
{
    for (int i = 0; i < ROWS; i++)
        if (holds_name(&rows[i], claim->name, at_us) && !(rows[i].shared && claim->mode == HF_MODE_SHARED))
            return false;
    return true;
}

static row *add(const hf_claim *claim, int64_t at_us)
{
    for (int i = 0; i < ROWS; i++) {
        if (rows[i].expires_us > at_us)
            continue;
        rows[i] = (row){.id = claim->id, .shared = claim->mode == HF_MODE_SHARED, .fence = ++fences};
        memcpy(rows[i].name, claim->name, claim->name_len < 63 ? claim->name_len : 63);
        return &rows[i];
    }
    return NULL;
}

/* Returns the lease of the next grant. */
static int64_t lease_of(const hf_claim *claim)
{
    int left = mock.short_leases;

    if (mock.short_lease_ms == 0 || left == 0)
        return claim->lease_ms;
    if (left > 0)
        mock.short_leases--;
    return mock.short_lease_ms;
}

/* Sleeps for ms. Returns false if the request's deadline comes first. */
static bool delay(const hf_request *request, int64_t ms)
{
    int64_t left_us = request->deadline_us - now_us();

    if (ms == 0)
        return true;
    sleep_us(ms * 1000 < left_us ? ms * 1000 : left_us);
    return ms * 1000 < left_us;
}

static int64_t attempt_ms(void)
{
    int left = mock.slow_attempts;

    if (left == 0 || mock.attempts <= mock.fast_attempts)
        return 0;
    if (left > 0)
        mock.slow_attempts--;
    return mock.attempt_ms;
}

static bool mock_attempt(hf_request *request)
{
    hf_claim *claim = request->claim;
    int64_t   at_us;
    row      *r;

    for (int number = ++mock.attempts; number == mock.paused_attempt;)
        sleep_ms(1);
    if (mock.fails_attempt) {
        if (request->not_after_us > mock.late_us)
            mock.late_us = request->not_after_us;
        clock_us += mock.clock_back_ms * INT64_C(1000);
        return false;
    }
    if (!delay(request, attempt_ms()))
        return false;
    at_us = now_us();
    pthread_mutex_lock(&mutex);
    r = find(&claim->id, at_us);
    if (r == NULL && fits(claim, at_us))
        r = add(claim, at_us);
    if (r != NULL) {
        request->verdict.answer = HF_GRANTED;
        request->verdict.fence = r->fence;
        request->verdict.lease_ms = lease_of(claim);
        request->verdict.votes = mock.votes;
        request->verdict.again_ms = mock.again_ms;
        r->expires_us = at_us + request->verdict.lease_ms * 1000;
    } else {
        request->verdict.again_ms = AGAIN_MS;
    }
    pthread_mutex_unlock(&mutex);
    return true;
}

static bool mock_release(hf_request *request)
{
    int64_t at_us;
    row    *r;

    mock.releases++;
    while (mock.pauses_release)
        sleep_ms(1);
    mock.short_tombstone = mock.short_tombstone || (mock.late_us > 0 && request->not_after_us < mock.late_us);
    if (!delay(request, mock.release_ms) || mock.fails_release)
        return false;
    at_us = now_us();
    pthread_mutex_lock(&mutex);
    r = find(&request->claim->id, at_us);
    request->verdict.found = r != NULL;
    if (r != NULL && request->release.to_shared)
        r->shared = true;
    else if (r != NULL)
        r->expires_us = 0;
    pthread_mutex_unlock(&mutex);
    return true;
}

static void check_note(const hf_claim *claim)
{
    if (claim->note != NULL && claim->note[0] != '\0' && strcmp(claim->note, MOCK_NOTE) != 0)
        mock.wrong_note = true;
}

static bool mock_renew(hf_request *request)
{
    int64_t at_us = now_us();
    int     again_ms = mock.again_ms; /* read first: a renewal that was counted has its value */

    mock.renewals++;
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < request->renew.count; i++) {
        hf_renewal *renewal = &request->renew.renewals[i];
        row        *r = find(&renewal->claim->id, at_us);
        check_note(renewal->claim);
        mock.left_ms = renewal->left_ms;
        renewal->again_ms = again_ms;
        renewal->answer = r == NULL ? HF_RENEWAL_GONE : renewal->lease_ms == 0 ? HF_RENEWAL_HELD : HF_RENEWAL_RENEWED;
        if (renewal->answer == HF_RENEWAL_RENEWED && !mock.fails_renewal)
            r->expires_us = at_us + renewal->lease_ms * 1000;
    }
    pthread_mutex_unlock(&mutex);
    return !mock.fails_renewal;
}

static void complete(hf_request *request, bool ok)
{
    request->status = ok ? HF_OK : HF_EUNREACHABLE;
    if (!ok)
        strcpy(request->err.text, "the mock store failed the request");
    request->err.status = request->status;
    request->done(request);
}

static void refuse_as_full(hf_request *request)
{
    request->err = (hf_error){.status = HF_EEXHAUSTED, .sys = ENOSPC, .text = "the mock is full"};
    request->status = request->err.status;
    request->done(request);
}

static void execute(hf_request *request)
{
    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        if (strcmp(request->claim->name, "full") == 0 && atomic_exchange(&mock.is_full, false))
            refuse_as_full(request);
        else
            complete(request, mock_attempt(request));
        break;
    case HF_VERB_RELEASE:
        complete(request, mock_release(request));
        break;
    case HF_VERB_RENEW:
        complete(request, mock_renew(request));
        break;
    default:
        complete(request, false);
        break;
    }
}

/* Removes the renewed claims and posts that, before the renewal completes. */
static void break_renewed(hf_store *store, hf_request *request)
{
    mock.again_ms = 0;
    for (size_t i = 0; i < request->renew.count; i++) {
        hf_renewal *renewal = &request->renew.renewals[i];
        pthread_mutex_lock(&mutex);
        row *r = find(&renewal->claim->id, now_us());
        if (r != NULL)
            r->expires_us = 0;
        pthread_mutex_unlock(&mutex);
        renewal->again_ms = 0;
        store->env->post_claim(store->env->core, &renewal->claim->id);
    }
}

static void mock_begin(hf_store *store, hf_request *request)
{
    bool renewed;

    if (request->verb != HF_VERB_RENEW || !atomic_exchange(&mock.breaks_renewed, false)) {
        execute(request);
        return;
    }
    renewed = mock_renew(request);
    break_renewed(store, request);
    complete(request, renewed);
}

static void deferred_begin(hf_store *base, hf_request *request)
{
    mock_store *store = (mock_store *)base;

    if (request->verb != HF_VERB_RENEW) {
        execute(request);
        return;
    }
    store->waiting = request; /* the core has at most one renewal in flight */
    mock.renewals_waiting++;
}

static int mock_open(hf_store *store, const hf_url *url, hf_error *err)
{
    (void)store;
    (void)url;
    (void)err;
    return HF_OK;
}

static void mock_close(hf_store *base)
{
    mock_store *store = (mock_store *)base;

    if (store->waiting != NULL)
        complete(store->waiting, false);
}

static int64_t mock_clock_us(hf_store *store)
{
    (void)store;
    return now_us() - clock_us;
}

static const hf_store_ops mock_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "mock",
    .size = sizeof(mock_store),
    .caps = HF_CAP_IN_CALL | HF_CAP_LATE | HF_CAP_RW | HF_CAP_FENCE | HF_CAP_SAME_CLOCK,
    .open = mock_open,
    .close = mock_close,
    .begin = mock_begin,
    .clock_us = mock_clock_us,
};

static const hf_store_ops deferred_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "mock-deferred",
    .size = sizeof(mock_store),
    .caps = HF_CAP_RW | HF_CAP_FENCE | HF_CAP_SAME_CLOCK,
    .open = mock_open,
    .close = mock_close,
    .begin = deferred_begin,
    .clock_us = mock_clock_us,
};

void mock_reset(void)
{
    static bool registered;

    if (!registered) {
        assert_status(HF_OK, hf_store_register(&mock_ops));
        assert_status(HF_OK, hf_store_register(&deferred_ops));
        registered = true;
    }
    pthread_mutex_lock(&mutex);
    memset(rows, 0, sizeof(rows));
    pthread_mutex_unlock(&mutex);
    mock = (mock_settings){0};
    clock_us = 0;
}

const hf_store_ops *mock_store_ops(void)
{
    return &mock_ops;
}

int mock_holders(const char *name)
{
    int     count = 0;
    int64_t at_us = now_us();

    pthread_mutex_lock(&mutex);
    for (int i = 0; i < ROWS; i++)
        count += holds_name(&rows[i], name, at_us);
    pthread_mutex_unlock(&mutex);
    return count;
}

bool mock_is_shared(const char *name)
{
    bool    shared = false;
    int64_t at_us = now_us();

    pthread_mutex_lock(&mutex);
    for (int i = 0; i < ROWS; i++)
        shared = shared || (holds_name(&rows[i], name, at_us) && rows[i].shared);
    pthread_mutex_unlock(&mutex);
    return shared;
}
