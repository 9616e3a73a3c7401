/* SPDX-License-Identifier: MIT */
/*
 * Calls the public functions on the memory store, in any order and with arbitrary names, leases, limits and option
 * sizes. The input's bytes make the choices. Invalid arguments must be refused and leave no handle. Every call must
 * return a documented status and leave the client usable.
 */
#include <holdfast.h>
#include <string.h>
#include <unistd.h>

#include "faults/fuzz/fuzz.h"

#define HANDLES 6

/* Options from a newer header, with fields that this library does not know. */
typedef struct newer_options {
    hf_options options;
    uint64_t   unknown[2];
} newer_options;

static hf_client *client;
static hf_lock   *handles[HANDLES];
static unsigned   started, done; /* counts of non-blocking calls */
static bool       closed;

static int64_t number(fuzz_input *in)
{
    static const int64_t interesting[] = {0,         1,         -1,           HF_LEASE_MIN_MS - 1, HF_LEASE_MIN_MS,
                                          30000,     86400000,  INT32_MAX,    HF_LEASE_MAX_MS,     HF_LEASE_MAX_MS + 1,
                                          INT64_MAX, INT64_MIN, INT64_MAX - 1};
    uint8_t              choice = fuzz_byte(in);

    return choice < 200 ? interesting[choice % (sizeof interesting / sizeof *interesting)]
                        : (int64_t)(fuzz_byte(in) << 8 | fuzz_byte(in));
}

/* HF_FOREVER is left out, because it is valid and would hang. */
static int64_t wait_ms(fuzz_input *in)
{
    static const int64_t waits[] = {HF_NOWAIT, 1, 2, -1, INT64_MIN};

    return waits[fuzz_byte(in) % (sizeof waits / sizeof *waits)];
}

static bool is_documented(int status)
{
    return status >= HF_ECLOSED && status <= HF_WOULD_DEADLOCK;
}

static void check_status(int status)
{
    NEED(is_documented(status));
    NEED(status != HF_EFORKED && status != HF_EUNREACHABLE && status != HF_ENOQUORUM && status != HF_EREFUSED);
    NEED((status == HF_ECLOSED) <= closed);
}

static void check_result(int status, const hf_error *err)
{
    check_status(status);
    if (status == HF_OK)
        return;
    NEED(err->status == status);
    NEED(err->text[0] != '\0' && memchr(err->text, '\0', sizeof err->text) != NULL);
}

static bool lease_is_invalid(int64_t lease_ms)
{
    return lease_ms != 0 && (lease_ms < HF_LEASE_MIN_MS || lease_ms > HF_LEASE_MAX_MS);
}

/* Returns true if creating a handle must fail. */
static bool is_invalid(const char *name, const hf_options *options)
{
    size_t len = options->name_len > 0 ? options->name_len : strlen(name);

    return len == 0 || len > HF_NAME_MAX || memchr(name, '\0', len) != NULL || lease_is_invalid(options->lease_ms) ||
           options->max_hold_ms < 0 || options->min_hold_ms < 0 || options->weight < 0 || options->owner < 0 ||
           options->owner > HF_OWNER_HANDLE;
}

/* Mostly picks one of three names, so that handles contend. Sometimes the name is too long, empty or has a NUL. */
static void pick_name(fuzz_input *in, char name[HF_NAME_MAX + 2], hf_options *options)
{
    uint8_t choice = fuzz_byte(in);
    size_t  len = choice < 220 ? 1 : choice < 240 ? fuzz_byte(in) : HF_NAME_MAX + choice % 2;

    memset(name, 0, HF_NAME_MAX + 2);
    memset(name, 'a' + choice % 3, len);
    if (choice >= 220 && choice % 4 == 0)
        name[fuzz_byte(in)] = (char)fuzz_byte(in);
    if (choice % 2 == 0)
        options->name_len = len;
}

static void pick_options(fuzz_input *in, newer_options *full)
{
    static const newer_options defaults = {HF_OPTIONS_INIT, {0, 0}};
    hf_options                *options = &full->options;
    uint8_t                    which = fuzz_byte(in);

    *full = defaults;
    options->fair = which & 1;
    if (which & 2)
        options->owner = (int8_t)fuzz_byte(in) % 3;
    if (which & 4)
        options->lease_ms = number(in);
    if (which & 8)
        options->max_hold_ms = number(in);
    if (which & 16)
        options->min_hold_ms = number(in) % 3;
    if (which & 32)
        options->weight = number(in);
    if (which & 64)
        options->note = "fuzz\033[31m\"\\";
    if (which & 128) {
        options->size = fuzz_byte(in) % 2 ? sizeof *full : fuzz_byte(in) % (sizeof *full + 1);
        full->unknown[0] = fuzz_byte(in) % 2;
    }
}

static int make(uint8_t kind, hf_lock **lock, const char *name, const hf_options *options, int64_t limit, hf_error *err)
{
    switch (kind % 4) {
    case 0:
        return hf_mutex(lock, client, name, options, err);
    case 1:
        return hf_reader(lock, client, name, options, err);
    case 2:
        return hf_writer(lock, client, name, options, err);
    default:
        return hf_semaphore(lock, client, name, limit, options, err);
    }
}

static void on_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)arg;
    NEED(lock != NULL);
    if (status != HF_OK)
        check_result(status, err);
    else
        NEED(grant == NULL || grant->left_ms >= 0);
    done++;
}

/* Nothing may be in progress through a handle that is freed. */
static void finish_started(void)
{
    for (int i = 0; done != started && i < 5000; i++) {
        NEED(hf_dispatch(client) >= 0);
        if (done != started)
            usleep(1000);
    }
    NEED(done == started);
}

static void do_new(fuzz_input *in)
{
    char          name[HF_NAME_MAX + 2];
    newer_options full;
    hf_error      err = {0};
    hf_lock      *lock = NULL;
    uint8_t       kind = fuzz_byte(in);
    int64_t       limit = number(in);
    size_t        slot = fuzz_byte(in) % HANDLES;
    int           status;

    pick_options(in, &full);
    pick_name(in, name, &full.options);
    status = make(kind, &lock, name, &full.options, limit, &err);
    check_result(status, &err);
    NEED((status == HF_OK) == (lock != NULL));
    if (!closed && full.options.size == sizeof(hf_options) && is_invalid(name, &full.options))
        NEED(status == HF_EINVALID);
    if (!closed && full.options.size > sizeof(hf_options) && full.unknown[0] != 0)
        NEED(status == HF_EINVALID);
    if (lock == NULL)
        return;
    finish_started();
    hf_free(handles[slot]);
    handles[slot] = lock;
}

/* An hf_all may report a lease of 0, if a member that was already held has just expired. */
static void acquire(hf_lock *lock, fuzz_input *in, int64_t min_lease_ms)
{
    hf_error err = {0};
    hf_grant grant = {0};
    int      status = hf_acquire(lock, wait_ms(in), &grant, &err);

    check_result(status, &err);
    if (status == HF_OK)
        NEED(grant.level >= 1 && grant.lease_ms >= min_lease_ms && grant.left_ms >= 0);
}

static void do_acquire(hf_lock *lock, fuzz_input *in)
{
    acquire(lock, in, HF_LEASE_MIN_MS);
}

static void do_release(hf_lock *lock, fuzz_input *in)
{
    hf_error err = {0};

    (void)in;
    check_result(hf_release(lock, &err), &err);
}

static void do_renew(hf_lock *lock, fuzz_input *in)
{
    hf_error err = {0};
    int64_t  lease_ms = number(in);
    int      status = hf_renew(lock, lease_ms, &err);

    check_result(status, &err);
    if (status == HF_OK)
        NEED(!lease_is_invalid(lease_ms));
}

static void do_inspect(hf_lock *lock, fuzz_input *in)
{
    int fd = hf_lost_fd(lock);

    (void)in;
    NEED(hf_left(lock) >= 0);
    NEED(hf_fence(lock) >= 0);
    if (fd < 0)
        check_status(fd);
}

static void do_cancel(hf_lock *lock, fuzz_input *in)
{
    (void)in;
    check_status(hf_cancel(lock));
}

static void do_start(hf_lock *lock, fuzz_input *in)
{
    uint8_t choice = fuzz_byte(in);
    int     status =
        choice % 2 ? hf_acquire_start(lock, wait_ms(in), on_done, NULL) : hf_release_start(lock, on_done, NULL);

    check_status(status);
    started += status == HF_OK;
    if (choice % 3 == 0)
        finish_started();
}

/* An hf_all of random handles, which may include duplicates and NULL. */
static void do_all(hf_lock *lock, fuzz_input *in)
{
    hf_lock *members[HANDLES] = {lock};
    hf_lock *all = NULL;
    hf_error err = {0};
    size_t   count = fuzz_byte(in) % (HANDLES + 1);
    int      status;

    for (size_t i = 1; i < count; i++)
        members[i] = handles[fuzz_byte(in) % HANDLES];
    status = hf_all(&all, members, count, NULL, &err);
    check_result(status, &err);
    NEED((status == HF_OK) == (all != NULL));
    if (all == NULL)
        return;
    finish_started();
    acquire(all, in, 0);
    do_inspect(all, in);
    do_release(all, in);
    do_start(all, in);
    finish_started();
    hf_free(all);
}

static bool each_entry(const hf_entry *entry, void *arg)
{
    unsigned *left = arg;

    NEED(entry->name_len >= 1 && entry->name_len <= HF_NAME_MAX);
    NEED(memchr(entry->claim, '\0', sizeof entry->claim) != NULL);
    return (*left)-- > 0;
}

static bool each_finding(const hf_finding *finding, void *arg)
{
    unsigned *left = arg;

    NEED(finding->severity >= HF_FINE && finding->severity <= HF_DANGER);
    NEED(memchr(finding->topic, '\0', sizeof finding->topic) != NULL);
    NEED(memchr(finding->text, '\0', sizeof finding->text) != NULL);
    return (*left)-- > 0;
}

static void do_client(fuzz_input *in)
{
    char        name[HF_NAME_MAX + 2];
    hf_options  options = HF_OPTIONS_INIT;
    hf_snapshot snapshot = {.size = fuzz_byte(in) % 2 ? sizeof snapshot : fuzz_byte(in)};
    hf_error    err = {0};
    unsigned    left = fuzz_byte(in);
    int64_t     removed = 0;

    pick_name(in, name, &options);
    switch (fuzz_byte(in) % 5) {
    case 0:
        check_result(hf_list(client, fuzz_byte(in) % 2 ? name : NULL, each_entry, &left, &err), &err);
        break;
    case 1:
        check_result(hf_break(client, name, fuzz_byte(in) % 2 ? "00ff" : NULL, &removed, &err), &err);
        NEED(removed >= 0);
        break;
    case 2:
        check_status(hf_stats(client, &snapshot));
        break;
    case 3:
        check_result(hf_check(client, each_finding, &left, &err), &err);
        break;
    default:
        NEED(hf_dispatch(client) >= 0 || closed);
    }
}

static void do_lock(fuzz_input *in)
{
    static void (*const actions[])(hf_lock *, fuzz_input *) = {do_acquire, do_acquire, do_release, do_release, do_renew,
                                                               do_inspect, do_cancel,  do_start,   do_all};
    hf_lock *lock = handles[fuzz_byte(in) % HANDLES];

    if (lock != NULL)
        actions[fuzz_byte(in) % (sizeof actions / sizeof *actions)](lock, in);
}

static bool open_client(fuzz_input *in)
{
    hf_client_options options = HF_CLIENT_OPTIONS_INIT;
    hf_error          err = {0};
    int               status;

    if (fuzz_byte(in) % 4 == 0)
        options.watchdog_ms = number(in);
    if (fuzz_byte(in) % 4 == 0)
        options.note = "a note of the fuzzer that is longer than what is kept of notes, which is ninety-five bytes and "
                       "not one more";
    status = hf_open(&client, "memory:", &options, &err);
    check_result(status, &err);
    NEED((status == HF_OK) == (client != NULL));
    if (lease_is_invalid(options.watchdog_ms))
        NEED(status == HF_EINVALID);
    return status == HF_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    fuzz_input in = {data, data + size};

    started = done = 0;
    closed = false;
    if (!open_client(&in))
        return 0;
    while (in.at < in.end) {
        uint8_t choice = fuzz_byte(&in);

        if (choice < 90)
            do_new(&in);
        else if (choice < 240)
            do_lock(&in);
        else
            do_client(&in);
    }
    finish_started();
    for (size_t i = 0; i < HANDLES; i++) {
        hf_free(handles[i]);
        handles[i] = NULL;
    }
    check_status(hf_close(client, 1000));
    return 0;
}
