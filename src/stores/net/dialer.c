/* SPDX-License-Identifier: MIT */
/* See dialer.h. */
#include "stores/net/dialer.h"

#include <stdckdint.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/io/stagger.h"
#include "base/os/poll.h"
#include "base/time/clock.h"

constexpr size_t POLLED_MAX = 32;

static hf__address address_of_turn(const hf__dial_plan *plan, size_t turn)
{
    if (plan->path != nullptr)
        return (hf__address){};
    return plan->hosts != nullptr ? (hf__address){.host = &plan->hosts[turn % plan->count]}
                                  : plan->addresses[turn % plan->count];
}

void hf__dialer_start(hf__dialer *dialer, const hf__dial_plan *plan)
{
    size_t     count = plan->path != nullptr ? 1 : plan->count;
    hf__dial **end = &dialer->dials;

    HF_ASSERT(count > 0, "a plan has an address");
    *dialer = (hf__dialer){.plan = *plan};
    for (size_t i = 0; i < count; i++, end = &(*end)->next) {
        *end = hf__dial_new(address_of_turn(plan, plan->turn + i), plan->turn + i);
        if (*end == nullptr) {
            hf__dialer_finish(dialer);
            hf__fail(&dialer->cause, HF_EEXHAUSTED, "out of memory for a connection");
            return;
        }
    }
}

void hf__dialer_finish(hf__dialer *dialer)
{
    while (dialer->dials != nullptr) {
        hf__dial *dial = dialer->dials;
        dialer->dials = dial->next;
        hf__dial_free(dial, &dialer->plan);
    }
    dialer->winner = nullptr;
}

hf__stream *hf__dialer_take(hf__dialer *dialer)
{
    HF_ASSERT(dialer->winner != nullptr && dialer->winner->stream != nullptr, "a winner is taken once");
    hf__stream *stream = dialer->winner->stream;

    dialer->winner->stream = nullptr;
    return stream;
}

/* The number of dials whose states are in this range. */
static size_t count_dials(const hf__dialer *dialer, hf__dial_state from, hf__dial_state to)
{
    size_t count = 0;

    for (const hf__dial *dial = dialer->dials; dial != nullptr; dial = dial->next)
        count += dial->state >= from && dial->state <= to;
    return count;
}

static int64_t deadline_us(const hf__dialer *dialer)
{
    int64_t moved_us;

    if (dialer->plan.is_deadline_fixed)
        return dialer->plan.deadline_us;
    return ckd_add(&moved_us, dialer->plan.deadline_us, dialer->answered_us) ? HF_NEVER_US : moved_us;
}

/* ---- advancing ---- */

static bool may_step(const hf__dialer *dialer, const hf__dial *dial)
{
    if (dial->state == HF__DIAL_READY && dialer->plan.one_at_a_time)
        return count_dials(dialer, HF__DIAL_SHAKING_HANDS, HF__DIAL_SHAKING_HANDS) == 0;
    return hf__dial_is_running(dial);
}

/* A refusal says more than an address that is unreachable. */
static void note_failure(hf__dialer *dialer, const hf__dial *dial)
{
    if (dialer->cause.status != HF_EREFUSED && dialer->cause.status != HF_EINVALID)
        dialer->cause = dial->err;
    dialer->next_us = 0;
}

/* The stagger starts when a dial begins, and again when its name has been looked up. */
static void note_step(hf__dialer *dialer, hf__dial *dial)
{
    size_t count = count_dials(dialer, HF__DIAL_QUEUED, HF__DIAL_FAILED);

    if (dial->state == HF__DIAL_FAILED)
        note_failure(dialer, dial);
    else if (dial->state > dialer->furthest)
        dialer->furthest = dial->state;
    if (dial->state == HF__DIAL_RESOLVING || dial->state == HF__DIAL_RESOLVED)
        dialer->next_us = hf__now_us() + (hf__stagger_us(dialer->plan.timeout_us, count) << dialer->plan.doublings);
    if (dial->state == HF__DIAL_OPEN)
        dialer->winner = dial;
}

/* Takes each dial as far as it goes, and begins one at most. Returns whether any has changed its state. */
static bool step_dials(hf__dialer *dialer)
{
    bool has_changed = false, is_behind_queued = false;

    for (hf__dial *dial = dialer->dials; dial != nullptr && dialer->winner == nullptr; dial = dial->next) {
        bool begins = dial->state == HF__DIAL_QUEUED && !is_behind_queued && hf__now_us() >= dialer->next_us;
        is_behind_queued = is_behind_queued || dial->state == HF__DIAL_QUEUED;
        for (; (begins || may_step(dialer, dial)) && hf__dial_step(dial, &dialer->plan); begins = false) {
            note_step(dialer, dial);
            has_changed = true;
        }
        dialer->answered_us = MAX(dialer->answered_us, dial->answered_us);
    }
    return has_changed;
}

static void time_out(hf__dialer *dialer)
{
    for (hf__dial *dial = dialer->dials; dial != nullptr; dial = dial->next) {
        if (!hf__dial_is_running(dial))
            continue;
        hf__dial_time_out(dial, &dialer->plan);
        note_failure(dialer, dial);
    }
}

int hf__dialer_advance(hf__dialer *dialer, hf_error *err)
{
    while (step_dials(dialer) && dialer->next_us == 0) /* a failure has made way for another dial */
        continue;
    HF_ASSERT(!dialer->plan.one_at_a_time || count_dials(dialer, HF__DIAL_SHAKING_HANDS, HF__DIAL_OPEN) <= 1,
              "no two handshakes overlap");
    if (dialer->winner != nullptr)
        return 1;
    if (hf__now_us() >= deadline_us(dialer))
        time_out(dialer);
    else if (count_dials(dialer, HF__DIAL_QUEUED, HF__DIAL_SHAKING_HANDS) > 0)
        return 0;
    HF_ASSERT(dialer->cause.status < 0, "a dialer that gives up has a cause");
    if (err != nullptr)
        *err = dialer->cause;
    return dialer->cause.status;
}

/* ---- waiting ---- */

int64_t hf__dialer_poll_for(const hf__dialer *dialer, struct pollfd *fds, size_t count)
{
    int64_t due_us = deadline_us(dialer);
    size_t  wanted = 0;

    for (size_t i = 0; i < count; i++)
        fds[i] = (struct pollfd){.fd = -1};
    for (const hf__dial *dial = dialer->dials; dial != nullptr; dial = dial->next) {
        struct pollfd own[HF__DIAL_FDS];
        size_t        own_count = hf__dial_is_running(dial) ? hf__dial_poll_for(dial, &dialer->plan, own, &due_us) : 0;
        for (size_t i = 0; i < own_count; i++, wanted++)
            if (wanted < count)
                fds[wanted] = own[i];
        if (dial->state == HF__DIAL_QUEUED)
            due_us = MIN(due_us, dialer->next_us);
        else if (dial->state == HF__DIAL_READY && may_step(dialer, dial))
            due_us = 0;
    }
    return wanted > count ? MIN(due_us, hf__after_ms(hf__now_us(), HF__DIAL_RECHECK_MS)) : due_us;
}

bool hf__dialer_wait(const hf__dialer *dialer, int stop_fd)
{
    struct pollfd fds[1 + POLLED_MAX] = {{.fd = stop_fd, .events = POLLIN}};
    size_t        count = 1;
    int64_t       left_us = hf__dialer_poll_for(dialer, fds + 1, POLLED_MAX) - hf__now_us();

    while (count <= POLLED_MAX && fds[count].fd >= 0) /* poll() refuses more entries than the process may open files */
        count++;
    hf__poll(fds, count, MIN(left_us, HF__SOCKET_SLICE_MS * HF_US_PER_MS));
    return fds[0].revents == 0;
}

int hf__dialer_run(hf__dialer *dialer, int stop_fd, hf_error *err)
{
    int result;

    while ((result = hf__dialer_advance(dialer, err)) == 0)
        if (!hf__dialer_wait(dialer, stop_fd))
            return hf__fail(err, HF_EUNREACHABLE, "the client was closed while it was connecting");
    return MIN(result, HF_OK);
}
