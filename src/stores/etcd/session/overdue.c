/* SPDX-License-Identifier: MIT */
/* See overdue.h. */
#include "stores/etcd/session/overdue.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/etcd/net/http.h"

#define CLOCK_VALID_MS 60000
#define CLOCK_RETRY_MS 5000
#define CLOCK_ERROR_MS 5000 /* of a measurement: the servers tell whole seconds, and may be far away */

static int64_t now_ms(void)
{
    return hf__now_us() / HF_US_PER_MS;
}

/* The operation keeps half of its time for its own calls. If that is too little, a later one measures. */
static hf__etcd_clock measure(hf__etcd_op *op)
{
    hf__etcd_channel *channel = &op->etcd->channel;
    int64_t           sent_us = hf__now_us();
    int64_t           enough_ms = MAX(channel->try_ms, hf__etcd_channel_round_trips_ms(channel, HF__ETCD_HTTP_TRIPS));
    int64_t           allowed_ms = MIN(enough_ms, hf__ms_until(op->call.deadline_us, sent_us) / 2);
    int64_t           date_ms;

    if (allowed_ms < hf__etcd_channel_round_trips_ms(channel, 2))
        return (hf__etcd_clock){.known = false};
    date_ms = hf__etcd_date(channel, hf__after_ms(sent_us, allowed_ms)) * 1000;
    return (hf__etcd_clock){.known = date_ms != 0,
                            .min_offset_ms = date_ms - now_ms(),
                            .max_offset_ms = date_ms + 1000 - sent_us / HF_US_PER_MS,
                            .expires_us = hf__after_ms(sent_us, date_ms != 0 ? CLOCK_VALID_MS : CLOCK_RETRY_MS)};
}

/* Another operation's measurement must not use up this one's time either. */
static hf__etcd_clock server_clock(hf__etcd_op *op)
{
    hf__etcd      *etcd = op->etcd;
    hf__etcd_clock clock = {.known = false};
    int64_t        now_us = hf__now_us();

    if (!hf__fair_mutex_lock(&etcd->clock_update, now_us + (op->call.deadline_us - now_us) / 4))
        return clock;
    if (hf__now_us() >= etcd->clock.expires_us)
        etcd->clock = measure(op);
    clock = etcd->clock;
    hf__fair_mutex_unlock(&etcd->clock_update);
    return clock;
}

/* The user of a token may rely on the whole TTL that the server reports. */
void hf__etcd_record_end(hf__etcd_op *op, hf__etcd_value *value, const hf__etcd_lease *lease)
{
    hf__etcd_clock clock = server_clock(op);
    int64_t        lasts_ms = value->state == HF__ETCD_DETACHED ? lease->ttl_ms : value->lease_ms;

    value->term = lease->term;
    value->end_ms = clock.known ? now_ms() + clock.max_offset_ms + lasts_ms : 0;
}

static bool was_restarted(const hf__etcd_op *op, const hf__etcd_value *value)
{
    return value->end_ms != 0 && value->term != op->term;
}

bool hf__etcd_is_overdue(hf__etcd_op *op, const hf__etcd_value *value)
{
    hf__etcd_clock clock;

    if (!was_restarted(op, value) || value->holder.left_ms > 0)
        return false;
    clock = server_clock(op);
    return clock.known && now_ms() + clock.min_offset_ms > value->end_ms;
}

int64_t hf__etcd_limit_to_end(hf__etcd_op *op, const hf__etcd_value *value, int64_t left_ms)
{
    hf__etcd_clock clock;
    int64_t        rest_ms;

    if (!was_restarted(op, value))
        return left_ms;
    clock = server_clock(op);
    rest_ms = clock.known ? value->end_ms - now_ms() - clock.max_offset_ms : value->holder.left_ms;
    return MIN(left_ms, rest_ms);
}

void hf__etcd_correct_times(hf__etcd_op *op, hf__etcd_value *value)
{
    int64_t        written_ms = value->end_ms - value->lease_ms, left_ms;
    hf__etcd_clock clock;

    if (value->end_ms == 0)
        return;
    if (llabs(written_ms - value->written_ms) > CLOCK_ERROR_MS)
        value->holder.since_ms = written_ms;
    clock = server_clock(op);
    left_ms = value->end_ms - (clock.known ? now_ms() + clock.max_offset_ms : hf__wall_us() / HF_US_PER_MS);
    if (llabs(left_ms - value->holder.left_ms) > CLOCK_ERROR_MS || value->holder.since_ms == written_ms)
        value->holder.left_ms = MAX(left_ms, 0);
}
