/* SPDX-License-Identifier: MIT */
/* Creating and freeing lock handles. All options are validated here. */
#include "api/handle.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "base/options.h"
#include "base/threads/thread.h"
#include "core/client/callbacks.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/all.h"
#include "core/drivers/worker.h"
#include "core/machines/release.h"

#define NOTE_MAX (sizeof((hf_holder *)0)->note - 1)

int hf__duration_check(int64_t ms, int64_t min_ms, const char *what, hf_error *err)
{
    if (ms == 0 || (ms >= min_ms && ms <= HF_LEASE_MAX_MS))
        return HF_OK;
    return hf__fail(err, HF_EINVALID, "%s of %" PRId64 " ms is out of range: %" PRId64 " to %" PRId64 " ms, or 0", what,
                    ms, min_ms, HF_LEASE_MAX_MS);
}

static int check_options(const hf_options *options, enum hf_kind kind, hf_error *err)
{
    if (options->owner != HF_OWNER_THREAD && options->owner != HF_OWNER_HANDLE)
        return hf__fail(err, HF_EINVALID, "invalid owner %d; use HF_OWNER_THREAD or HF_OWNER_HANDLE", options->owner);
    if (options->weight != 0 && kind != HF_KIND_SEMAPHORE)
        return hf__fail(err, HF_EINVALID, "only a semaphore's grants have a weight");
    if (hf__duration_check(options->lease_ms, HF_LEASE_MIN_MS, "a lease", err) != HF_OK ||
        hf__duration_check(options->max_hold_ms, HF_LEASE_MIN_MS, "max_hold_ms", err) != HF_OK)
        return HF_EINVALID;
    return hf__duration_check(options->min_hold_ms, 1, "min_hold_ms", err);
}

static int check_permits(int64_t limit, int64_t weight, hf_error *err)
{
    if (limit < 1 || limit > HF_LIMIT_MAX)
        return hf__fail(err, HF_EINVALID, "a semaphore's limit is 1 to %" PRId64 ", not %" PRId64, HF_LIMIT_MAX, limit);
    if (weight < 1 || weight > limit)
        return hf__fail(err, HF_EINVALID, "a weight of %" PRId64 " does not fit the limit of %" PRId64, weight, limit);
    return HF_OK;
}

static int check_store(const hf_client *client, enum hf_kind kind, const hf_options *options, hf_error *err)
{
    const char *what = NULL;

    if (kind == HF_KIND_RW && !hf__client_can(client, HF_CAP_RW))
        what = "readers and writers";
    else if (kind == HF_KIND_SEMAPHORE && !hf__client_can(client, HF_CAP_SEMAPHORE))
        what = "semaphores";
    else if (options->fair && !hf__client_can(client, HF_CAP_FAIR))
        what = "fair locks";
    else if (options->min_hold_ms > 0 && !hf__client_can(client, HF_CAP_KEEP))
        what = "minimum hold";
    return what == NULL ? HF_OK : hf__client_unsupported(client, what, err);
}

static hf_lock *lock_alloc(const char *name, size_t name_len, const char *note)
{
    size_t   note_len = strnlen(note, NOTE_MAX);
    hf_lock *lock = calloc(1, sizeof *lock + name_len + 1 + note_len + 1);
    char    *kept;

    if (lock == NULL)
        return NULL;
    memcpy(lock->name, name, name_len);
    kept = lock->name + name_len + 1;
    memcpy(kept, note, note_len);
    lock->note = kept;
    lock->name_len = name_len;
    lock->number = hf__owner_number();
    lock->has_lost = HF__WAKEUP_CLOSED;
    return lock;
}

static void lock_fill(hf_lock *lock, const hf_options *options, enum hf_kind kind, enum hf_mode mode, int64_t limit)
{
    lock->kind = kind;
    lock->mode = mode;
    lock->limit = limit;
    lock->weight = options->weight != 0 ? options->weight : 1;
    lock->fair = options->fair;
    lock->by_handle = options->owner == HF_OWNER_HANDLE || kind == HF_KIND_SEMAPHORE;
    lock->lease_ms = options->lease_ms;
    lock->max_hold_ms = options->max_hold_ms;
    lock->min_hold_ms = options->min_hold_ms;
    lock->lost = options->lost;
    lock->lost_arg = options->lost_arg;
}

/* Takes a reference to the client. Fails if the client is closed. */
static int join_client(hf_lock *lock, hf_client *client, hf_error *err)
{
    int status;
    int result = 0;

    hf__client_lock(client);
    status = client->closed ? hf__fail(err, HF_ECLOSED, "the client was closed") : HF_OK;
    if (status == HF_OK && lock->lost != NULL && (result = hf__callbacks_start(client)) != 0)
        status = hf__fail_sys(err, HF_EEXHAUSTED, result, "cannot start the thread that runs lost callbacks");
    if (status == HF_OK) {
        lock->client = client;
        hf__client_ref(client);
    }
    hf__client_unlock(client);
    return status;
}

int hf__lock_new(hf_lock **lock, hf_client *client, const char *name, enum hf_kind kind, enum hf_mode mode,
                 int64_t limit, const hf_options *given, hf_error *err)
{
    hf_options options;
    size_t     name_len;
    int        status;

    if (lock == NULL)
        return hf__fail(err, HF_EINVALID, "the `lock` argument is NULL");
    *lock = NULL;
    if (client == NULL)
        return hf__fail(err, HF_EINVALID, "the `client` argument is NULL");
    if ((status = hf__client_check_fork(client, err)) != HF_OK ||
        (status = hf__options_copy(&options, sizeof options, given, "the lock's options", err)) != HF_OK)
        return status;
    name_len = options.name_len != 0 || name == NULL ? options.name_len : strlen(name);
    if ((status = hf__name_check(name, name_len, err)) != HF_OK ||
        (!options.derived && (status = hf__name_check_reserved(name, name_len, err)) != HF_OK) ||
        (status = check_options(&options, kind, err)) != HF_OK ||
        (status = check_store(client, kind, &options, err)) != HF_OK)
        return status;
    if (kind == HF_KIND_SEMAPHORE && check_permits(limit, options.weight != 0 ? options.weight : 1, err) != HF_OK)
        return HF_EINVALID;
    *lock = lock_alloc(name, name_len, options.note != NULL ? options.note : client->env.note);
    if (*lock == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a handle");
    lock_fill(*lock, &options, kind, mode, limit);
    status = join_client(*lock, client, err);
    if (status != HF_OK) {
        free(*lock);
        *lock = NULL;
    }
    return status;
}

int hf__lock_set_once(hf_lock *lock, const hf_once_terms *terms, hf_error *err)
{
    if (hf__duration_check(terms->keep_ms, HF_LEASE_MIN_MS, "keep_ms", err) != HF_OK)
        return HF_EINVALID;
    if (terms->tries < 0)
        return hf__fail(err, HF_EINVALID, "%" PRId64 " tries are invalid: give 1 or more, or 0 for no bound",
                        terms->tries);
    if (!hf__client_can(lock->client, HF_CAP_ONCE))
        return hf__client_unsupported(lock->client, "marks for `once`", err);
    lock->once = lock->by_handle = true;
    lock->terms = *terms;
    return HF_OK;
}

int hf_mutex(hf_lock **lock, hf_client *client, const char *name, const hf_options *options, hf_error *err)
{
    return hf__lock_new(lock, client, name, HF_KIND_MUTEX, HF_MODE_EXCLUSIVE, 1, options, err);
}

int hf_reader(hf_lock **lock, hf_client *client, const char *name, const hf_options *options, hf_error *err)
{
    return hf__lock_new(lock, client, name, HF_KIND_RW, HF_MODE_SHARED, 1, options, err);
}

int hf_writer(hf_lock **lock, hf_client *client, const char *name, const hf_options *options, hf_error *err)
{
    return hf__lock_new(lock, client, name, HF_KIND_RW, HF_MODE_EXCLUSIVE, 1, options, err);
}

int hf_semaphore(hf_lock **lock, hf_client *client, const char *name, int64_t limit, const hf_options *options,
                 hf_error *err)
{
    return hf__lock_new(lock, client, name, HF_KIND_SEMAPHORE, HF_MODE_COUNTED, limit, options, err);
}

static int check_members(hf_lock *const members[], size_t count, hf_error *err)
{
    for (size_t i = 0; i < count; i++) {
        int status = hf__lock_check(members[i], err);
        if (status != HF_OK)
            return status;
        if (members[i]->all != NULL)
            return hf__fail(err, HF_EUNSUPPORTED, "a member of hf_all cannot be an hf_all itself");
        if (members[i]->once)
            return hf__fail(
                err, HF_EUNSUPPORTED,
                "a member of hf_all cannot be an hf_once, because each round would use up a try; acquire it first");
    }
    return HF_OK;
}

/* Returns the name of an option that no member has, and without which the lock would admit too many. */
static const char *lacked_option(hf_lock *const members[], size_t count, const hf_options *options)
{
    bool keeps = options->min_hold_ms == 0, weighs = options->weight <= 1;

    for (size_t i = 0; i < count; i++) {
        keeps = keeps || members[i]->min_hold_ms > 0;
        weighs = weighs || members[i]->weight > 1;
    }
    return !keeps ? "min_hold_ms" : !weighs ? "weight" : NULL;
}

static int check_all_options(hf_lock *const members[], size_t count, const hf_options *given, hf_error *err)
{
    hf_options  options;
    const char *lacked;

    if (hf__options_copy(&options, sizeof options, given, "the options of hf_all", err) != HF_OK)
        return HF_EINVALID;
    if (options.lost != NULL)
        return hf__fail(err, HF_EUNSUPPORTED, "hf_all has no lost callback: give each member its own");
    if ((lacked = lacked_option(members, count, &options)) != NULL)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "hf_all cannot apply the option `%s`: give it to each member, and pass NULL here", lacked);
    return HF_OK;
}

int hf_all(hf_lock **lock, hf_lock *const members[], size_t count, const hf_options *options, hf_error *err)
{
    int status;

    if (lock == NULL)
        return hf__fail(err, HF_EINVALID, "the `lock` argument is NULL");
    *lock = NULL;
    if (members == NULL || count == 0)
        return hf__fail(err, HF_EINVALID, "hf_all needs at least one member");
    if ((status = check_members(members, count, err)) != HF_OK ||
        (status = check_all_options(members, count, options, err)) != HF_OK)
        return status;
    return hf__all_new(lock, members, count, err);
}

int hf__lock_check(const hf_lock *lock, hf_error *err)
{
    if (lock == NULL)
        return hf__fail(err, HF_EINVALID, "the `lock` argument is NULL");
    if (lock->all != NULL)
        return hf__all_check_fork(lock, err);
    return hf__client_check_fork(lock->client, err);
}

const char *hf_name(const hf_lock *lock)
{
    return lock != NULL && lock->all == NULL ? lock->name : NULL;
}

int hf_lost_fd(hf_lock *lock)
{
    int status = hf__lock_check(lock, NULL);
    int fd;

    if (status != HF_OK)
        return status;
    if (lock->all != NULL)
        return HF_EUNSUPPORTED;
    hf__client_lock(lock->client);
    if (lock->has_lost.fd < 0 && hf__wakeup_open(&lock->has_lost) && (lock->lost_count > 0 || lock->lost_orphaned))
        hf__wakeup_set(&lock->has_lost);
    fd = lock->has_lost.fd >= 0 ? lock->has_lost.fd : HF_EEXHAUSTED;
    hf__client_unlock(lock->client);
    return fd;
}

void hf_free(hf_lock *lock)
{
    if (lock == NULL || hf__lock_check(lock, NULL) != HF_OK)
        return; /* in a forked child the handle belongs to the parent */
    if (lock->all != NULL) {
        hf__all_free(lock);
        return;
    }
    hf__worker_cancel(lock);
    hf__release_and_free(lock);
}

void hf_free_start(hf_lock *lock)
{
    if (hf__lock_check(lock, NULL) != HF_OK || lock->all != NULL || !hf__worker_drop(lock))
        hf_free(lock);
}
