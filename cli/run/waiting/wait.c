/* SPDX-License-Identifier: MIT */
/*
 * Acquires the lock and its companions. The main thread polls the client, the signals and the guardian in one loop, so
 * a signal cancels the wait at once and leaves no entry in the queue.
 *
 * The library waits within one acquire. But a run may need several acquires and other requests, so it has loops of its
 * own. Each repeats its step if may_pass() says so, with a patience of common/store.h:
 *
 *   loop               repeats                               patience     until
 *   forget_mark        the removal of a mark for --force     the wait's   -w ends
 *   await_lock         the acquire, after a failure          the wait's   -w ends
 *   acquire_in_turn    the acquire of --queue, likewise      the wait's   -w ends
 *   try_reader         a reader's first acquire, likewise    the wait's   -w ends
 *   take_over_place    the acquire of --supersede's place    the wait's   -w ends
 *   write_record       the record of --supersede             begun        -w ends, or the place is lost
 *   confirm_place      the check of that place               begun        the place is lost
 *   acquire_numbers    the acquire of a permit's numbers     begun        -w and 2 s end, or the permit is lost
 *   acquire_all        the permit together with its numbers  begun        -w ends
 *
 * A loop that repeats only after a failure asks store_may_recover() instead, and passes HF_BUSY on to its caller.
 */
#include <assert.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/companion.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/probe_file.h"
#include "common/store.h"
#include "run/run.h"
#include "run/systemd/notify.h"
#include "run/waiting/display.h"
#include "run/waiting/force.h"
#include "run/waiting/long_wait.h"
#include "run/waiting/nested.h"
#include "run/waiting/supersede.h"

#define LAST_PLACE_MS 200      /* the place may be about to be freed, or the votes of a majority may be split */
#define NUMBER_WAIT_US 2000000 /* the shortest wait for a number, even with -n */
#define BACKGROUND_MS 2000     /* a nested reader in the background gives the outer one this long to end */
#define PAUSE_MAX_MS 500
#define RIVAL_PAUSE_MS 20 /* another caller is changing the place of --supersede */

struct wait {
    struct run      *run;
    struct display   display;
    struct long_wait long_wait;
    enum patience    patience;   /* PATIENCE_BEGUN from the first HF_BUSY or outage on */
    int              ended_by;   /* the signal that cancelled the wait, SIGKILL if the guardian died, or 0 */
    bool             queue_full; /* the last search for a place of --queue found none */

    bool     is_pending; /* an acquire has been started, and on_acquire_done() has not run yet */
    int      status;     /* of the last acquire */
    hf_error err;        /* of the last step that has not succeeded, whether an acquire or another request */
};

int64_t run_wait_left_ms(const struct run *run)
{
    if (run->period_end_ms != 0)
        return MAX(run->period_end_ms - clock_epoch_ms(), HF_NOWAIT);
    if (run->options.wait_ms == HF_FOREVER)
        return HF_FOREVER;
    return MAX(run->options.wait_ms - (clock_now_us() - run->began_us) / 1000, HF_NOWAIT);
}

int run_ended(const struct run *run, struct outcome *outcome, int ended_by)
{
    outcome->ended = true;
    outcome->interrupted = ended_by == SIGINT && terminal_is_ours(&run->terminal);
    return CODE_SIGNAL + ended_by;
}

/* Whether a later try may succeed: a rival may release the name, or the store may recover. */
static bool may_pass(const struct wait *wait, int status, enum patience patience)
{
    return status == HF_BUSY || store_may_recover(status, &wait->err, patience);
}

/* Call it with the status of each request that can wait. */
static void update_patience(struct wait *wait, int status)
{
    if (may_pass(wait, status, PATIENCE_FRESH))
        wait->patience = PATIENCE_BEGUN;
}

/* A signal ends the pause, and stays pending for the next acquire. */
static void pause_for(const struct run *run, int pause_ms)
{
    poll(&(struct pollfd){run->signals.fd, POLLIN, 0}, 1, pause_ms);
}

static void on_acquire_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    struct wait *wait = arg;

    assert(wait->is_pending && "an acquire ends once, and inside await()");
    wait->is_pending = false;
    wait->status = status;
    update_patience(wait, status);
    if (status == HF_OK && lock == wait->run->lock)
        wait->run->grant = *grant;
    if (err != NULL)
        wait->err = *err;
}

/* Returns the milliseconds until the next call. */
static int tick(struct wait *wait)
{
    int   next_ms = display_tick(&wait->display);
    bool  is_down = display_store_is_down(&wait->display);
    char *deadlock = is_down ? NULL : long_wait_tick(&wait->long_wait);

    if (deadlock != NULL)
        display_message(&wait->display, deadlock);
    free(deadlock);
    probe_file_write(wait->run->probe_fd, is_down ? PROBE_CONNECTING : PROBE_WAITING);
    guardian_reap_others(&wait->run->guardian); /* the first process of a container adopts all orphans */
    return next_ms;
}

/* Waits for the result of an acquire. `fd` is the client's descriptor. */
static void await(struct wait *wait, hf_lock *lock, int fd)
{
    struct run   *run = wait->run;
    struct pollfd fds[] = {{fd, POLLIN, 0}, {run->signals.fd, POLLIN, 0}, {run->guardian.socket, POLLIN, 0}};

    for (wait->is_pending = true; wait->is_pending;) {
        poll(fds, 3, wait->ended_by != 0 ? -1 : tick(wait));
        int number = (fds[1].revents & POLLIN) ? signals_next_ending(&run->signals) : 0;
        if (run->place != NULL && lock == run->lock && hf_left(run->place) == 0)
            hf_cancel(lock);
        if (number == 0 && fds[2].revents != 0)
            number = SIGKILL;
        if (number != 0 && wait->ended_by == 0) {
            wait->ended_by = number;
            fds[2].fd = -1;
            hf_cancel(lock);
        }
        if (fds[0].revents != 0)
            hf_dispatch(run->client);
    }
}

/* Like hf_acquire(), but a signal ends it with HF_CANCELLED. */
static int acquire(struct wait *wait, hf_lock *lock, int64_t wait_ms)
{
    /* Without a descriptor the result could never be delivered. */
    int fd = hf_fd(wait->run->client);
    int status = fd < 0 ? fd : hf_acquire_start(lock, wait_ms, on_acquire_done, wait);

    if (status != HF_OK) {
        snprintf(wait->err.text, sizeof(wait->err.text), "cannot acquire %.300s: %s", wait->run->escaped_name,
                 hf_status_name(status));
        wait->err.status = status;
        return status;
    }
    await(wait, lock, fd);
    if (wait->ended_by != 0 && wait->status == HF_OK)
        hf_release(lock, NULL);
    return wait->ended_by != 0 ? HF_CANCELLED : wait->status;
}

/* Sets *companion only if it returns HF_OK. A number has the lease of its permit, and a place is always renewed. */
static int acquire_companion(struct wait *wait, hf_lock **companion, enum companion_kind kind, int number,
                             int64_t wait_ms)
{
    const struct run_options *options = &wait->run->options;
    hf_options                companion_options = HF_OPTIONS_INIT;
    hf_lock                  *lock = NULL;
    char                      name[HF_NAME_MAX + 1], note[SUPERSEDE_NOTE_SIZE];

    companion_options.owner = HF_OWNER_HANDLE;
    if (kind == COMPANION_QUEUE && options->supersede)
        companion_options.note = supersede_note(options, note);
    if (kind == COMPANION_PERMIT) {
        companion_options.lease_ms = options->lease_ms;
        companion_options.max_hold_ms = options->max_hold_ms;
    }
    companion_options.derived = 1;
    companion_name(options->name, kind, number, name);
    int status = hf_mutex(&lock, wait->run->client, name, &companion_options, &wait->err);
    if (status == HF_OK)
        status = acquire(wait, lock, wait_ms);
    if (status == HF_OK)
        *companion = lock;
    else
        hf_free(lock);
    return status;
}

/* Takes one of the places of --queue. If all are taken, wait->err still names the holder of the lock. */
static int acquire_place(struct wait *wait, hf_lock **place)
{
    int64_t  places = wait->run->options.queue, left_ms = run_wait_left_ms(wait->run);
    int64_t  last_ms = left_ms < LAST_PLACE_MS ? left_ms : LAST_PLACE_MS;
    hf_error busy = wait->err;
    int      status = HF_BUSY;

    for (int i = 0; i < places && status == HF_BUSY; i++)
        status = acquire_companion(wait, place, COMPANION_QUEUE, i, i == places - 1 ? last_ms : HF_NOWAIT);
    wait->queue_full = status == HF_BUSY;
    if (wait->queue_full)
        wait->err = busy;
    return status;
}

/* The first attempt takes no place. Of many that start together on a free name, one runs and N others wait. */
static int acquire_queued(struct wait *wait)
{
    struct run *run = wait->run;
    hf_lock    *place = NULL;

    int status = acquire(wait, run->lock, HF_NOWAIT);
    if (status != HF_BUSY)
        return status;
    status = acquire_place(wait, &place);
    if (status == HF_OK)
        status = acquire(wait, run->lock, run_wait_left_ms(run));
    hf_free(place);
    return status;
}

/* Returns HF_BUSY if the caller should wait as usual. A borrowed grant cannot be kept for --at-least. */
static int borrow(struct wait *wait, const struct outer_reader *outer)
{
    struct run *run = wait->run;

    run->borrowed = run->options.min_hold_ms == 0 && !run->options.supersede && loan_take(run->loan, outer->pid);
    if (run->borrowed)
        return HF_OK;
    snprintf(wait->err.text, sizeof(wait->err.text),
             "possible deadlock: a writer of %.150s waits for the outer reader (pid %d), whose lock this one cannot "
             "share; remove the inner 'holdfast %s'",
             run->escaped_name, (int)outer->pid, run->options.subcommand);
    if (outer->waits && run->options.wait_ms == HF_FOREVER)
        return HF_WOULD_DEADLOCK;
    if (!run->options.quiet && run->options.wait_ms == HF_FOREVER)
        display_message(&wait->display, wait->err.text);
    return HF_BUSY;
}

/* Waits at most this long for the read lock, and then looks for an outer reader. It outlasts an outage. */
static int try_reader(struct wait *wait, int64_t wait_ms, struct outer_reader *outer)
{
    struct run *run = wait->run;

    for (;; pause_for(run, PAUSE_MAX_MS)) {
        int  status = acquire(wait, run->lock, MIN(wait_ms, run_wait_left_ms(run)));
        int  listed = status == HF_BUSY ? nested_find_reader(run->client, run->options.name, outer) : status;
        bool repeats = store_is_down(listed) || store_may_recover(status, &wait->err, wait->patience);
        if (!repeats || run_wait_left_ms(run) == 0)
            return status;
    }
}

/* A reader that is refused although its ancestor reads stands behind a writer, which waits for that ancestor. */
static int acquire_or_borrow(struct wait *wait)
{
    struct outer_reader outer = {0};
    int                 status = try_reader(wait, HF_NOWAIT, &outer);

    if (status == HF_BUSY && outer.pid != 0 && !outer.waits)
        status = try_reader(wait, BACKGROUND_MS, &outer);
    return status == HF_BUSY && outer.pid != 0 ? borrow(wait, &outer) : status;
}

static int take_over_place(struct wait *wait)
{
    struct run *run = wait->run;

    for (;;) {
        int status = acquire_companion(wait, &run->place, COMPANION_QUEUE, 0, HF_NOWAIT);
        if (!may_pass(wait, status, wait->patience) || run_wait_left_ms(run) == 0)
            return status;
        assert(wait->patience == PATIENCE_BEGUN && "a caller that repeats an acquire has begun to wait");
        if (status == HF_BUSY)
            status = supersede_remove_older(run, &wait->err);
        if (status != HF_OK && !may_pass(wait, status, wait->patience))
            return status;
        if (status != HF_OK)
            pause_for(run, status == HF_BUSY ? RIVAL_PAUSE_MS : PAUSE_MAX_MS);
    }
}

static int try_record(struct wait *wait)
{
    hf_lock *record = NULL;
    int      status = supersede_open_record(wait->run, &record, &wait->err);

    if (status == HF_OK)
        status = acquire(wait, record, run_wait_left_ms(wait->run));
    hf_free(record);
    return status == HF_GAVE_UP ? HF_BUSY : status;
}

static int write_record(struct wait *wait)
{
    struct run *run = wait->run;
    int         status;

    assert(run->place != NULL && "only the holder of the place writes the record");
    while (may_pass(wait, status = try_record(wait), PATIENCE_BEGUN)) {
        if (run_wait_left_ms(run) == 0)
            return status;
        pause_for(run, status == HF_BUSY ? RIVAL_PAUSE_MS : PAUSE_MAX_MS);
        if ((wait->ended_by = signals_next_ending(&run->signals)) != 0 || hf_left(run->place) == 0)
            return HF_CANCELLED;
    }
    if ((status != HF_EREFUSED && status != HF_EUNSUPPORTED) || run->options.sequence >= 0)
        return status;
    supersede_warn_if_late(run, 0); /* the account may use locks, but no marks */
    return HF_OK;
}

static int become_newest(struct wait *wait)
{
    int status = take_over_place(wait);

    return status == HF_OK ? write_record(wait) : status;
}

/* The library repeats the attempts of an acquire until -w ends, but takes each acquire for a fresh one. So only a
 * caller that has begun to wait before this acquire must repeat it. */
static int await_lock(struct wait *wait)
{
    struct run *run = wait->run;

    if (wait->patience == PATIENCE_FRESH)
        return acquire(wait, run->lock, run_wait_left_ms(run));
    for (;; pause_for(run, PAUSE_MAX_MS)) {
        int status = acquire(wait, run->lock, run_wait_left_ms(run));
        if (!store_may_recover(status, &wait->err, wait->patience) || run_wait_left_ms(run) == 0)
            return status;
    }
}

static int acquire_from_place(struct wait *wait)
{
    struct run *run = wait->run;
    int         status = run->options.kind == RUN_READER ? acquire_or_borrow(wait) : HF_BUSY;

    return status == HF_BUSY ? await_lock(wait) : status;
}

/* Only the store knows whether the place was taken a moment ago. */
static int confirm_place(struct wait *wait)
{
    hf_lock *place = wait->run->place;
    int      status;

    while (may_pass(wait, status = hf_renew(place, 0, &wait->err), PATIENCE_BEGUN) && hf_left(place) > 0)
        poll(NULL, 0, LAST_PLACE_MS);
    if (status != HF_OK)
        hf_release(wait->run->lock, NULL);
    return status;
}

/* The place comes first even if the lock is free, or the waiter that had it would run after this caller. */
static int acquire_superseding(struct wait *wait)
{
    struct run *run = wait->run;
    int         status = run->place == NULL ? become_newest(wait) : HF_OK;

    if (status == HF_OK)
        status = acquire_from_place(wait);
    if (status == HF_OK)
        status = confirm_place(wait);
    if (status == HF_LOST || (status == HF_CANCELLED && run->place != NULL && hf_left(run->place) == 0))
        return supersede_give_way(run, &wait->err);
    return status;
}

/* To systemd, a standby is ready when it has to wait. If the lock is free, the command says when it is ready.
 * A standby outlasts a full store too, if only by another turn. */
static int acquire_or_stand_by(struct wait *wait)
{
    int status = acquire(wait, wait->run->lock, HF_NOWAIT);

    if (may_pass(wait, status, PATIENCE_BEGUN))
        notify_standing_by();
    return status;
}

static int acquire_in_turn(struct wait *wait)
{
    struct run *run = wait->run;

    if (run->options.supersede)
        return acquire_superseding(wait);
    if (run->options.queue < 0 || run_wait_left_ms(run) == HF_NOWAIT)
        return await_lock(wait);
    for (;; pause_for(run, PAUSE_MAX_MS)) {
        int status = acquire_queued(wait);
        if (!store_may_recover(status, &wait->err, wait->patience) || run_wait_left_ms(run) == 0)
            return status;
    }
}

/* A standby under systemd and a reader must first learn whether they will have to wait. HF_BUSY means that they will,
 * or that nobody has asked. */
static int acquire_lock(struct wait *wait)
{
    const struct run *run = wait->run;
    int               status = HF_BUSY;

    if (run->options.supersede || run_wait_left_ms(run) == HF_NOWAIT)
        return acquire_in_turn(wait);
    if (run->options.standby && notify_is_active())
        status = acquire_or_stand_by(wait);
    if (run->options.kind == RUN_READER && may_pass(wait, status, wait->patience))
        status = acquire_or_borrow(wait);
    if (status != HF_BUSY && (!may_pass(wait, status, wait->patience) || run_wait_left_ms(run) == 0))
        return status;
    return acquire_in_turn(wait);
}

/* Takes the lowest free numbers, one for each permit, or none. */
static int try_numbers(struct wait *wait)
{
    struct run     *run = wait->run;
    struct numbers *numbers = &run->numbers;
    int             status = HF_BUSY;

    for (int i = 0; i < run->options.permits && (status == HF_OK || status == HF_BUSY); i++) {
        status = acquire_companion(wait, &numbers->companions[numbers->count], COMPANION_PERMIT, i, HF_NOWAIT);
        if (status != HF_OK)
            continue;
        numbers->values[numbers->count++] = i;
        if (numbers->count >= run->options.weight)
            return HF_OK;
    }
    (void)numbers_release(numbers, run->client); /* no command has used them, so a loss is harmless */
    return status == HF_OK ? HF_BUSY : status;
}

/* A number is normally free. It can outlast its permit for a moment, if the holder has died or was broken. */
static int acquire_numbers(struct wait *wait)
{
    struct run *run = wait->run;
    int64_t     at_least_until_us = clock_now_us() + NUMBER_WAIT_US;
    int         status, pause_ms = 5;

    assert(run->numbers.count == 0 && "a permit begins without numbers");
    while (may_pass(wait, status = try_numbers(wait), PATIENCE_BEGUN) && hf_left(run->lock) > 0 &&
           (run_wait_left_ms(run) > 0 || clock_now_us() < at_least_until_us)) {
        pause_ms = 2 * pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : PAUSE_MAX_MS;
        pause_for(run, pause_ms);
    }
    if (status != HF_EREFUSED || may_pass(wait, status, PATIENCE_BEGUN))
        return status;
    /* The account may use the semaphore, but not the names of its companions. */
    if (!run->options.quiet)
        log_message("HOLDFAST_PERMIT stays empty: %s", wait->err.text);
    return HF_OK;
}

static int acquire_all(struct wait *wait)
{
    const struct run_options *options = &wait->run->options;
    bool                      numbered =
        options->mode == MODE_RUN && options->kind == RUN_SEMAPHORE && options->weight <= COMPANION_WEIGHT_MAX;
    int status;

    do {
        status = acquire_lock(wait);
        if (status != HF_OK || !numbered)
            return status;
        status = acquire_numbers(wait);
        if (status != HF_OK)
            hf_release(wait->run->lock, NULL);
    } while (may_pass(wait, status, PATIENCE_BEGUN) && run_wait_left_ms(wait->run) > 0);
    return status;
}

static int forget_mark(struct wait *wait)
{
    struct run *run = wait->run;
    int         status;

    do {
        status = force_forget(run->lock, run_wait_left_ms(run), &run->signals, &wait->ended_by, &wait->err);
        update_patience(wait, status);
        if (store_may_recover(status, &wait->err, wait->patience))
            pause_for(run, PAUSE_MAX_MS);
        if (wait->ended_by == 0)
            wait->ended_by = signals_next_ending(&run->signals);
    } while (may_pass(wait, status, wait->patience) && wait->ended_by == 0 && run_wait_left_ms(run) > 0);
    return wait->ended_by != 0 ? HF_CANCELLED : status;
}

static int log_busy(const struct wait *wait)
{
    const struct run *run = wait->run;
    const hf_holder  *holder = &wait->err.holder;
    char             *text = holder->pid != 0 || holder->host[0] != '\0' ? holder_format(holder) : NULL;

    if (!run->options.quiet)
        log_message("%s is held%s%s%s; not acquired in store %s%s", run->escaped_name, text != NULL ? " " : "",
                    text != NULL ? text : "", wait->queue_full ? ", and its queue is full" : "", run->store,
                    wait->queue_full ? "" : periodic_wait_advice(run));
    free(text);
    return CODE_BUSY;
}

/* Logs why the lock was not acquired, and returns the exit code. */
static int report(const struct wait *wait, struct outcome *outcome, int status)
{
    if (wait->ended_by == SIGKILL) {
        outcome->ended = true;
        log_message("the guardian process was killed");
        return CODE_SYSTEM;
    }
    if (wait->ended_by != 0)
        return run_ended(wait->run, outcome, wait->ended_by);
    switch (status) {
    case HF_BUSY:
        return log_busy(wait);
    case HF_CANCELLED:
        log_message("%s; store %s", wait->err.text, wait->run->store);
        return CODE_REMOVED;
    case HF_WOULD_DEADLOCK:
        log_message("%s", wait->err.text);
        return CODE_NESTED;
    case HF_DONE:
    case HF_MISMATCH:
    case HF_GAVE_UP:
        return once_report_mark(wait->run, &wait->err);
    default:
        outcome->unreachable =
            store_is_down(status) || (wait->run->options.standby && hf_error_is_temporary(&wait->err));
        return outcome->unreachable && wait->run->was_refused ? exit_code_of(status) : log_error(&wait->err);
    }
}

int run_wait(struct run *run, struct outcome *outcome)
{
    struct wait wait = {.run = run};
    char        waited[32];

    display_begin(&wait.display, run->client, run->options.name, run->escaped_name, run->store, run->options.verbose);
    long_wait_begin(&wait.long_wait, run->client, &run->options);
    int status = run->options.force ? forget_mark(&wait) : HF_OK;
    if (status == HF_OK)
        status = acquire_all(&wait);
    assert((status != HF_OK || wait.ended_by == 0) && "a wait that a signal has ended does not succeed");
    long_wait_end(&wait.long_wait);
    display_end(&wait.display);
    if (status != HF_OK)
        return report(&wait, outcome, status);
    run->granted_us = clock_now_us();
    duration_format((run->granted_us - run->began_us) / 1000, waited, sizeof(waited));
    if (run->options.verbose && run->borrowed)
        log_message("a writer waits for %s, so the command runs under the outer run's read lock", run->escaped_name);
    else if (run->options.verbose)
        log_message("acquired %s after %s, fence %" PRId64 ", store %s", run->escaped_name, waited, run->grant.fence,
                    run->store);
    return -1;
}
