/* SPDX-License-Identifier: MIT */
/*
 * Mutexes with leases and fences for the processes of one machine, in a file that holds a table of grants.
 * src/stores/writing-a-store.md explains the interface. For real work use sqlite:, which has every kind of lock.
 *
 * Each request opens the file, locks it with flock() and maps it. So threads exclude each other as processes do, and
 * the kernel unlocks the file if a process dies. Waiters are not recorded: they poll.
 *
 * Exclusion breaks if the file is replaced, or if the wall clock is set forward.
 */
#define _DEFAULT_SOURCE 1

#include "table_store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ROWS 2048
#define POLL_MS 20
#define ID_DIGITS 32

/* `expires_us` is 0 in a free row. It is written last, so a process that dies leaves no half grant. */
typedef struct row {
    _Atomic int64_t expires_us;
    int64_t         fence;
    char            claim[ID_DIGITS + 1];
    char            name[HF_NAME_MAX + 1];
    hf_holder       holder;
} row;

typedef struct table {
    int64_t last_fence;
    row     rows[ROWS];
} table;

typedef struct table_store {
    hf_store base;
    char    *path;
} table_store;

/* The table while its file is locked. One time serves the whole request. */
typedef struct transaction {
    int     fd;
    table  *table;
    int64_t now_us;
} transaction;

static int fail(hf_error *err, int status, const char *where, const char *what)
{
    err->status = status;
    snprintf(err->text, sizeof err->text, "%.250s: %.140s", where, what);
    return status;
}

static int fail_sys(hf_error *err, const char *path, int code)
{
    bool exhausted = code == ENOMEM || code == ENOSPC || code == EMFILE || code == ENFILE;

    err->sys = code;
    return fail(err, exhausted ? HF_EEXHAUSTED : HF_EREFUSED, path, strerror(code));
}

/* ---- clocks ---- */

static int64_t read_clock_us(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* The clock of request->deadline_us. */
static int64_t local_clock_us(void)
{
    return read_clock_us(CLOCK_BOOTTIME);
}

/* The store's clock decides expiry (contract 7). The file outlasts a reboot, so this is the wall clock. */
static int64_t store_clock_us(hf_store *store)
{
    (void)store;
    return read_clock_us(CLOCK_REALTIME);
}

/* ---- the file ---- */

/* flock() has no timeout, and the process that has the lock may be stopped. */
static int lock_file(int fd, const char *path, int64_t deadline_us, hf_error *err)
{
    while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK)
            return fail_sys(err, path, errno);
        if (local_clock_us() >= deadline_us)
            return fail(err, HF_EUNREACHABLE, path, "another process keeps the file locked; check if it is stopped");
        usleep(500);
    }
    return HF_OK;
}

/* An empty file becomes a table. Its blocks are allocated now, because a full disk would raise SIGBUS later. */
static int map_file(transaction *t, const char *path, hf_error *err)
{
    struct stat st;
    int         code;

    if (fstat(t->fd, &st) != 0)
        return fail_sys(err, path, errno);
    if (st.st_size != 0 && st.st_size != sizeof(table))
        return fail(err, HF_EREFUSED, path, "the file is not a table of locks; choose another path");
    if (st.st_size == 0 && (code = posix_fallocate(t->fd, 0, sizeof(table))) != 0)
        return fail_sys(err, path, code);
    t->table = mmap(NULL, sizeof(table), PROT_READ | PROT_WRITE, MAP_SHARED, t->fd, 0);
    return t->table == MAP_FAILED ? fail_sys(err, path, errno) : HF_OK;
}

/* close() alone would leave the file locked if a forked child has the descriptor too. */
static void close_file(int fd)
{
    flock(fd, LOCK_UN);
    close(fd);
}

/* Expired rows are removed and not just ignored (contract 11). Otherwise a clock that is set back would revive them. */
static void remove_expired(transaction *t)
{
    for (row *r = t->table->rows; r < t->table->rows + ROWS; r++)
        if (r->expires_us != 0 && r->expires_us <= t->now_us)
            r->expires_us = 0;
}

static int transaction_begin(transaction *t, table_store *store, int flags, int64_t deadline_us, hf_error *err)
{
    int status;

    *t = (transaction){.fd = open(store->path, O_RDWR | O_CLOEXEC | flags, 0600)};
    if (t->fd < 0)
        return fail_sys(err, store->path, errno);
    status = lock_file(t->fd, store->path, deadline_us, err);
    if (status == HF_OK)
        status = map_file(t, store->path, err);
    if (status != HF_OK) {
        close_file(t->fd);
        return status;
    }
    t->now_us = store_clock_us(&store->base);
    remove_expired(t);
    return HF_OK;
}

static void transaction_end(transaction *t)
{
    munmap(t->table, sizeof(table));
    close_file(t->fd);
}

/* ---- rows ---- */

static void format_id(const hf_id *id, char hex[ID_DIGITS + 1])
{
    for (size_t i = 0; i < sizeof id->bytes; i++)
        snprintf(hex + 2 * i, 3, "%02x", id->bytes[i]);
}

static row *find_grant(transaction *t, const char *name)
{
    for (row *r = t->table->rows; r < t->table->rows + ROWS; r++)
        if (r->expires_us != 0 && strcmp(r->name, name) == 0)
            return r;
    return NULL;
}

static row *find_free_row(transaction *t)
{
    for (row *r = t->table->rows; r < t->table->rows + ROWS; r++)
        if (r->expires_us == 0)
            return r;
    return NULL;
}

static bool belongs_to(const row *r, const hf_claim *claim)
{
    char hex[ID_DIGITS + 1];

    format_id(&claim->id, hex);
    return r != NULL && strcmp(r->claim, hex) == 0;
}

/* A lease is never shortened (contract 11). */
static void extend(transaction *t, row *r, int64_t lease_ms)
{
    if (t->now_us + lease_ms * 1000 > r->expires_us)
        r->expires_us = t->now_us + lease_ms * 1000;
}

static hf_holder holder_of(const transaction *t, const row *r)
{
    hf_holder holder = r->holder;

    holder.left_ms = (r->expires_us - t->now_us) / 1000;
    return holder;
}

/* A fence is at least the time, so fences rise even if a power failure has lost the last one. */
static void write_grant(transaction *t, row *r, const hf_claim *claim, const hf_store_env *env)
{
    t->table->last_fence = t->table->last_fence < t->now_us ? t->now_us : t->table->last_fence + 1;
    r->fence = t->table->last_fence;
    format_id(&claim->id, r->claim);
    memcpy(r->name, claim->name, claim->name_len + 1);
    r->holder = (hf_holder){.pid = env->pid, .since_ms = t->now_us / 1000};
    snprintf(r->holder.host, sizeof r->holder.host, "%s", env->host);
    snprintf(r->holder.program, sizeof r->holder.program, "%s", env->program);
    snprintf(r->holder.note, sizeof r->holder.note, "%s", claim->note != NULL ? claim->note : env->note);
    extend(t, r, claim->lease_ms);
}

/* ---- requests ---- */

static int attempt(transaction *t, table_store *store, hf_request *request)
{
    const hf_claim *claim = request->claim;
    row            *r = find_grant(t, claim->name);

    if (r != NULL && !belongs_to(r, claim)) {
        request->verdict = (hf_verdict){.answer = HF_REFUSED, .again_ms = POLL_MS, .holder = holder_of(t, r)};
        return HF_OK;
    }
    if (r != NULL)
        extend(t, r, claim->lease_ms); /* a repeated attempt: contract 1 */
    else if ((r = find_free_row(t)) != NULL)
        write_grant(t, r, claim, store->base.env);
    else
        return fail(&request->err, HF_EEXHAUSTED, store->path, "the table is full; release some locks");
    request->verdict = (hf_verdict){.answer = HF_GRANTED, .fence = r->fence, .lease_ms = holder_of(t, r).left_ms};
    return HF_OK;
}

static int release(transaction *t, hf_request *request)
{
    row *r = find_grant(t, request->claim->name);

    request->verdict.found = belongs_to(r, request->claim);
    if (request->verdict.found)
        r->expires_us = 0;
    return HF_OK;
}

static int renew(transaction *t, hf_request *request)
{
    for (size_t i = 0; i < request->renew.count; i++) {
        hf_renewal *renewal = &request->renew.renewals[i];
        row        *r = find_grant(t, renewal->claim->name);

        renewal->answer = HF_RENEWAL_GONE;
        if (!belongs_to(r, renewal->claim))
            continue;
        extend(t, r, renewal->lease_ms);
        renewal->answer = renewal->lease_ms > 0 ? HF_RENEWAL_RENEWED : HF_RENEWAL_HELD;
    }
    return HF_OK;
}

static int break_grant(transaction *t, table_store *store, hf_request *request)
{
    const char *hex = request->breaking.claim_hex;
    row        *r = find_grant(t, request->name);

    if (hex != NULL && (strlen(hex) != ID_DIGITS || strspn(hex, "0123456789abcdef") != ID_DIGITS))
        return fail(&request->err, HF_EINVALID, store->path, "a claim's id has 32 lower-case hexadecimal digits");
    request->verdict.removed = r != NULL && (hex == NULL || strcmp(r->claim, hex) == 0);
    if (request->verdict.removed > 0)
        r->expires_us = 0;
    return HF_OK;
}

/* Runs an attempt, a release, a renewal or a break. */
static int change(table_store *store, hf_request *request)
{
    transaction t;
    int         status = transaction_begin(&t, store, 0, request->deadline_us, &request->err);

    if (status != HF_OK)
        return status;
    if (request->verb == HF_VERB_ATTEMPT)
        status = attempt(&t, store, request);
    else if (request->verb == HF_VERB_RELEASE)
        status = release(&t, request);
    else if (request->verb == HF_VERB_RENEW)
        status = renew(&t, request);
    else
        status = break_grant(&t, store, request);
    transaction_end(&t);
    return status;
}

/* Copies the live rows of the request's name, or of all names. */
static int copy_rows(table_store *store, hf_request *request, row *copies, size_t *count)
{
    transaction t;
    int         status = transaction_begin(&t, store, 0, request->deadline_us, &request->err);

    if (status != HF_OK)
        return status;
    for (row *r = t.table->rows; r < t.table->rows + ROWS; r++) {
        if (r->expires_us == 0 || (request->name != NULL && strcmp(r->name, request->name) != 0))
            continue;
        copies[*count] = *r;
        copies[(*count)++].holder = holder_of(&t, r);
    }
    transaction_end(&t);
    return HF_OK;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const row *)a)->name, ((const row *)b)->name);
}

static bool report_row(const row *r, hf_request *request)
{
    hf_entry entry = {.name = r->name,
                      .name_len = strlen(r->name),
                      .kind = HF_KIND_MUTEX,
                      .mode = HF_MODE_EXCLUSIVE,
                      .held = true,
                      .weight = 1,
                      .fence = r->fence,
                      .holder = r->holder};

    memcpy(entry.claim, r->claim, sizeof r->claim);
    return request->list.each(&entry, request->list.arg);
}

/* The callback is the user's code, so it runs after the file is unlocked. */
static int list(table_store *store, hf_request *request)
{
    row   *copies = malloc(ROWS * sizeof *copies);
    size_t count = 0;
    int    status;

    if (copies == NULL)
        return fail_sys(&request->err, store->path, ENOMEM);
    status = copy_rows(store, request, copies, &count);
    qsort(copies, count, sizeof *copies, compare_names);
    for (size_t i = 0; i < count; i++)
        if (!report_row(&copies[i], request))
            break;
    free(copies);
    return status;
}

static int check(hf_request *request)
{
    static const hf_finding finding = {HF_NOTABLE, "clock", "a forward step of the wall clock ends leases early"};

    request->check.finding(&finding, request->check.arg);
    return HF_OK;
}

/* ---- the operations ---- */

/* The core sends no request that the capabilities do not cover. */
static void store_begin(hf_store *base, hf_request *request)
{
    table_store *store = (table_store *)base;

    if (request->verb == HF_VERB_LIST)
        request->status = list(store, request);
    else if (request->verb == HF_VERB_CHECK)
        request->status = check(request);
    else
        request->status = change(store, request);
    request->done(request);
}

static void store_close(hf_store *base)
{
    free(((table_store *)base)->path);
}

static int store_open(hf_store *base, const hf_url *url, hf_error *err)
{
    table_store *store = (table_store *)base;
    int64_t      deadline_us = local_clock_us() + base->env->server_timeout_ms * 1000;
    transaction  t;
    int          status;

    if (url->host != NULL || url->user != NULL || url->param_count > 0 || url->path == NULL || url->path[0] != '/')
        return fail(err, HF_EINVALID, url->text, "write the URL as table:///PATH, without a host or options");
    base->lacks = "this example has only plain mutexes; use sqlite:";
    store->path = strdup(url->path); /* the URL is freed after this call */
    if (store->path == NULL)
        return fail_sys(err, url->path, ENOMEM);
    status = transaction_begin(&t, store, O_CREAT, deadline_us, err);
    if (status == HF_OK)
        transaction_end(&t);
    else
        store_close(base);
    return status;
}

const hf_store_ops table_store_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "table",
    .size = sizeof(table_store),
    .caps = HF_CAP_IN_CALL | HF_CAP_FENCE,
    .open = store_open,
    .close = store_close,
    .begin = store_begin,
    .clock_us = store_clock_us,
};
