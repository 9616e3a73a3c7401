/* SPDX-License-Identifier: MIT */
/* Copies the entries of hf_list() and hf_list_marks(). The locks are kept sorted by name. */
#include "monitor/inventory.h"

#include <stdlib.h>
#include <string.h>

#include "common/companion.h"
#include "common/deadlock.h"
#include "common/job.h"
#include "monitor/clock.h"

struct listing {
    struct inventory *inventory;
    size_t            sorted; /* the first locks, which have claims */
    bool              exhausted;
    struct waits      waits;
};

/* Makes space for one more element. The capacity is the next power of two. Returns NULL if out of memory. */
static void *grow(void *array, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? reallocarray(array, count > 0 ? count * 2 : 1, size) : array;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct lock *)a)->name, ((const struct lock *)b)->name);
}

static void sort(struct inventory *inventory)
{
    if (inventory->count > 0)
        qsort(inventory->locks, inventory->count, sizeof(struct lock), by_name);
}

static struct lock *search(struct lock *locks, size_t count, const char *name)
{
    return count > 0 ? bsearch(&(struct lock){.name = (char *)name}, locks, count, sizeof(*locks), by_name) : NULL;
}

/* Unlike strndup(), it does not treat the bytes as a string: a listed name has no NUL. */
static char *copy_name(const char *bytes, size_t length)
{
    char *name = calloc(1, length + 1);

    return name != NULL ? memcpy(name, bytes, length) : NULL;
}

/* Finds or appends the lock of a name. A name's claims arrive together. Returns NULL if out of memory. */
static struct lock *lock_for(struct listing *listing, const char *bytes, size_t length)
{
    struct inventory *inventory = listing->inventory;
    char             *name = copy_name(bytes, length);

    if (name == NULL)
        return NULL;
    struct lock *lock = search(inventory->locks, listing->sorted, name);
    if (lock == NULL && inventory->count > 0)
        lock = search(&inventory->locks[inventory->count - 1], 1, name);
    struct lock *locks = lock == NULL ? grow(inventory->locks, inventory->count, sizeof(*locks)) : NULL;
    if (locks == NULL) {
        free(name);
        return lock;
    }
    inventory->locks = locks;
    locks[inventory->count] = (struct lock){.name = name, .usage = USAGE_NONE};
    return &locks[inventory->count++];
}

static bool add_claim(const hf_entry *entry, void *arg)
{
    struct listing *listing = arg;
    size_t          count = listing->inventory->count;
    const char     *last = count > 0 ? listing->inventory->locks[count - 1].name : "";
    bool            of_job = job_has_claim(last, strlen(last), entry);

    waits_add(&listing->waits, entry);
    if (job_writes_record(entry))
        return true;
    if (companion_is_name(entry->name, entry->name_len) || (of_job && entry->held))
        return true; /* its owner is already counted at the lock itself */
    struct lock *lock = lock_for(listing, entry->name, of_job ? strlen(last) : entry->name_len);
    hf_entry    *claims = lock != NULL ? grow(lock->claims, lock->claim_count, sizeof(*claims)) : NULL;
    if (claims == NULL) {
        listing->exhausted = true;
        return false;
    }
    lock->claims = claims;
    claims[lock->claim_count] = *entry;
    claims[lock->claim_count++].name = lock->name;
    return true;
}

static bool add_mark(const hf_mark *mark, void *arg)
{
    struct listing *listing = arg;

    if (job_is_record(mark))
        return true;
    struct lock *lock = lock_for(listing, mark->name, mark->name_len);
    if (lock == NULL) {
        listing->exhausted = true;
        return false;
    }
    lock->usage.done = mark->done;
    lock->usage.undone = !mark->done;
    if (lock->claim_count == 0)
        lock->holder = mark->holder;
    return true;
}

static void sum_claims(const struct inventory *inventory, struct lock *lock)
{
    for (size_t i = 0; i < lock->claim_count; i++) {
        const hf_entry *claim = &lock->claims[i];
        int64_t         age_ms = inventory_age_ms(inventory, &claim->holder);
        struct usage    one = {
            .held = claim->held,
            .waiting = !claim->held,
            .detached = claim->detached,
            .holder_age_ms = claim->held ? age_ms : AGE_UNKNOWN,
            .waiter_age_ms = claim->held ? AGE_UNKNOWN : age_ms,
        };

        if (claim->held && (lock->usage.held == 0 || age_ms > lock->usage.holder_age_ms))
            lock->holder = claim->holder;
        usage_add(&lock->usage, &one);
    }
}

int inventory_list(struct inventory *inventory, hf_client *client, bool with_marks, hf_error *err)
{
    struct listing listing = {.inventory = inventory};

    *inventory = (struct inventory){0};
    int status = hf_list(client, NULL, add_claim, &listing, err);
    inventory->listed_ms = clock_us(CLOCK_REALTIME) / 1000;
    inventory->deadlock = waits_find_cycle(&listing.waits, NULL);
    sort(inventory);
    if (status == HF_OK && with_marks) {
        listing.sorted = inventory->count;
        status = hf_list_marks(client, NULL, add_mark, &listing, err);
        sort(inventory);
    }
    if (listing.exhausted) {
        *err = (hf_error){.status = HF_EEXHAUSTED, .text = "out of memory for the list of locks"};
        status = err->status;
    }
    if (status != HF_OK)
        inventory_finish(inventory);
    for (size_t i = 0; i < inventory->count; i++)
        sum_claims(inventory, &inventory->locks[i]);
    return status;
}

void inventory_finish(struct inventory *inventory)
{
    for (size_t i = 0; i < inventory->count; i++) {
        free(inventory->locks[i].name);
        free(inventory->locks[i].claims);
    }
    free(inventory->locks);
    free(inventory->deadlock);
    *inventory = (struct inventory){0};
}

const struct lock *inventory_find(const struct inventory *inventory, const char *name)
{
    return search(inventory->locks, inventory->count, name);
}

int64_t inventory_age_ms(const struct inventory *inventory, const hf_holder *holder)
{
    if (holder->since_ms <= 0)
        return AGE_UNKNOWN;
    /* The time comes from another machine, whose clock may be ahead. */
    return holder->since_ms < inventory->listed_ms ? inventory->listed_ms - holder->since_ms : 0;
}

void usage_add(struct usage *sum, const struct usage *more)
{
    sum->held += more->held;
    sum->waiting += more->waiting;
    sum->detached += more->detached;
    sum->done += more->done;
    sum->undone += more->undone;
    if (more->holder_age_ms > sum->holder_age_ms)
        sum->holder_age_ms = more->holder_age_ms;
    if (more->waiter_age_ms > sum->waiter_age_ms)
        sum->waiter_age_ms = more->waiter_age_ms;
}
