/* SPDX-License-Identifier: MIT */
/* The handles and rounds of a worker thread; see the header. */
#include "rounds.h"

#include "lib/apitest.h"
#include "library.h"

/* The two members of hf_all; both are also taken alone. */
#define PAIR_LEFT 8
#define PAIR_RIGHT 9

/* ------------------------------------------------------------------ handles ----------------------------------- */

static int handle_make(worker *w, handle *h, const name_plan *n, hf_options o, bool shared)
{
    o.lost = handle_on_lost;
    o.lost_arg = h;
    if (n->kind == NAME_SEMAPHORE)
        return library.hf_semaphore(&h->lock, w->client, n->name, n->limit, &o, NULL);
    if (shared)
        return library.hf_reader(&h->lock, w->client, n->name, &o, NULL);
    if (n->kind == NAME_RW)
        return library.hf_writer(&h->lock, w->client, n->name, &o, NULL);
    return library.hf_mutex(&h->lock, w->client, n->name, &o, NULL);
}

static int handles_make(worker *w, int i)
{
    const name_plan *n = &names[w->first + i];
    handles         *h = &w->handles[i];
    int              status = HF_OK;

    for (int renewed = 0; renewed < 2 && status == HF_OK; renewed++) {
        hf_options o = HF_OPTIONS_INIT;
        o.lease_ms = renewed ? 0 : w->run->lease_ms;
        o.fair = n->kind == NAME_FAIR;
        if (n->kind != NAME_SEMAPHORE)
            status = handle_make(w, &h->exclusive[renewed], n, o, false);
        if (n->kind == NAME_RW && status == HF_OK)
            status = handle_make(w, &h->shared[renewed], n, o, true);
        for (o.weight = 1; n->kind == NAME_SEMAPHORE && o.weight <= 3 && status == HF_OK; o.weight++)
            status = handle_make(w, &h->counted[renewed][o.weight - 1], n, o, false);
    }
    return status;
}

static int pair_make(worker *w, int renewed)
{
    hf_lock *left = w->handles[PAIR_LEFT].exclusive[renewed].lock,
            *right = w->handles[PAIR_RIGHT].exclusive[renewed].lock;
    int status = library.hf_all(&w->pair[renewed][0], (hf_lock *[]){left, right}, 2, NULL, NULL);

    return status != HF_OK ? status : library.hf_all(&w->pair[renewed][1], (hf_lock *[]){right, left}, 2, NULL, NULL);
}

void handles_free(worker *w)
{
    for (int renewed = 0; renewed < 2; renewed++) {
        library.hf_free(w->pair[renewed][0]);
        library.hf_free(w->pair[renewed][1]);
    }
    for (int i = 0; i < NAMES; i++)
        for (int renewed = 0; renewed < 2; renewed++) {
            library.hf_free(w->handles[i].exclusive[renewed].lock);
            library.hf_free(w->handles[i].shared[renewed].lock);
            for (int k = 0; k < 3; k++)
                library.hf_free(w->handles[i].counted[renewed][k].lock);
        }
}

int handles_make_all(worker *w)
{
    int status = HF_OK;

    for (int i = 0; i < NAMES && status == HF_OK; i++)
        status = run_supports(w->run, i) ? handles_make(w, i) : HF_OK;
    for (int renewed = 0; renewed < 2 && status == HF_OK; renewed++)
        status = pair_make(w, renewed);
    return status;
}

/* ------------------------------------------------------------------ rounds ------------------------------------ */

static void round_single(worker *w, handle *lock, int name, int mode, int64_t weight, int flags)
{
    hf_grant   grant;
    held_grant h;

    if (grant_acquire(w, lock->lock, (handle *[]){lock, NULL}, name, &grant) != HF_OK)
        return;
    grant_begin(w, &h, lock, name, mode, &grant, flags);
    h.enter.weight = weight;
    grant_enter(w, &h);
    grant_use(w, &h);
    grant_leave(w, &h);
    grant_release(w, &h);
    if (!w->run->control && library.hf_left(lock->lock) != 0)
        unexpected_result(w, "time left after the release", HF_OK);
}

/* Acquires the writer and the reader, then releases the writer. The reader is valid from the writer's exit. */
static void round_downgrade(worker *w, int name, int renewed)
{
    handle    *writer = &w->handles[name].exclusive[renewed], *reader = &w->handles[name].shared[renewed];
    hf_grant   grant, below;
    held_grant h, after;
    int        flags = renewed ? RECORD_RENEWED : 0;

    if (grant_acquire(w, writer->lock, (handle *[]){writer, reader, NULL}, name, &grant) != HF_OK)
        return;
    grant_begin(w, &h, writer, name, RECORD_EXCLUSIVE, &grant, flags);
    grant_enter(w, &h);
    grant_use(w, &h);
    int status = library.hf_acquire(reader->lock, HF_NOWAIT, &below, NULL);
    if (status != HF_OK && status != HF_LOST)
        unexpected_result(w, "reader inside the writer", status);
    int64_t left_us = grant_leave(w, &h);
    grant_release(w, &h);
    if (status != HF_OK)
        return;
    grant_begin(w, &after, reader, name, RECORD_SHARED, &below, flags | RECORD_CONTINUES);
    if (!h.lost && after.deadline_us > after.enter.at_us)
        after.enter.at_us = left_us;
    grant_enter(w, &after);
    grant_hold(w, &after);
    grant_leave(w, &after);
    grant_release(w, &after);
}

static void round_pair(worker *w, int renewed)
{
    hf_lock *all = w->pair[renewed][rng_below(&w->rng, 2)];
    handle  *members[] = {&w->handles[PAIR_LEFT].exclusive[renewed], &w->handles[PAIR_RIGHT].exclusive[renewed], NULL};
    hf_grant grant;
    held_grant h[2];

    if (grant_acquire(w, all, members, PAIR_LEFT, &grant) != HF_OK) {
        for (int i = 0; i < 2; i++)
            if (library.hf_left(members[i]->lock) != 0)
                unexpected_result(w, "a member held after a failed hf_all", HF_OK);
        return;
    }
    /* a set reports only the time left; the checker needs the lease to date the first request */
    grant.lease_ms = w->run->lease_ms;
    for (int i = 0; i < 2; i++) {
        grant_begin(w, &h[i], members[i], PAIR_LEFT + i, RECORD_EXCLUSIVE, &grant, renewed ? RECORD_RENEWED : 0);
        grant_enter(w, &h[i]);
    }
    grant_use(w, &h[0]);
    grant_use(w, &h[1]);
    grant_leave(w, &h[0]);
    grant_leave(w, &h[1]);
    int status = library.hf_release(all, NULL);
    for (int i = 0; i < 2 && status == HF_LOST; i++)
        grant_poll(w, &h[i]);
    grant_released(w, &h[0], status == HF_LOST ? HF_OK : status); /* a set does not report which member was lost */
    grant_released(w, &h[1], HF_OK);
}

void round_any(worker *w)
{
    int name = (int)rng_below(&w->rng, NAMES), renewed = (int)rng_below(&w->rng, 2);

    if (!run_supports(w->run, name))
        return;
    handles *h = &w->handles[name];
    atomic_fetch_add(&w->run->shared->rounds[names[name].kind], 1);
    int     flags = renewed ? RECORD_RENEWED : 0;
    int64_t weight = 1 + rng_below(&w->rng, 3), roll = rng_below(&w->rng, 100);

    if (names[name].kind == NAME_SEMAPHORE)
        round_single(w, &h->counted[renewed][weight - 1], name, RECORD_COUNTED, weight, flags);
    else if (names[name].kind == NAME_RW && roll < 60)
        round_single(w, &h->shared[renewed], name, RECORD_SHARED, 1, flags);
    else if (names[name].kind == NAME_RW && roll < 75 && !w->run->control)
        round_downgrade(w, name, renewed);
    else if (names[name].kind == NAME_PAIRED && roll < 50 && !w->run->control)
        round_pair(w, renewed);
    else
        round_single(w, &h->exclusive[renewed], name, RECORD_EXCLUSIVE, 1, flags);
}
