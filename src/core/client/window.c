/* SPDX-License-Identifier: MIT */
/* See window.h. While an entry waits, the window is full. */
#include "core/client/window.h"

#include <sys/param.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/schedule.h"

#define BACKLOG_DIVISOR 8
#define CONGESTED_ROOM 8
#define CONGESTED_TIMEOUTS 8 /* congestion is over if no request has waited for so many server timeouts */
#define SMOOTHING 16
#define RESERVE_DIVISOR 4 /* a request that has waited keeps this fraction of the server timeout for its reply */

/* The delay that the client's own backlog may add to a request, and so to a renewal. */
static int64_t backlog_us(const hf_client *client)
{
    return MIN(client->server_timeout_ms, client->watchdog_ms / 2) * HF_US_PER_MS / BACKLOG_DIVISOR;
}

static bool is_congested(const hf__window *window)
{
    return window->extra < 0;
}

unsigned hf__window_least_room(const hf__window *window)
{
    return is_congested(window) ? CONGESTED_ROOM : HF__WINDOW_ROOM;
}

static void prolong_congestion(hf_client *client, int64_t now_us)
{
    client->window.congested_until_us = hf__after_ms(now_us, CONGESTED_TIMEOUTS * client->server_timeout_ms);
}

static void forget_old_congestion(hf__window *window, int64_t now_us)
{
    if (window->waiting_count == 0 && now_us >= window->congested_until_us)
        window->extra = MAX(window->extra, 0);
}

bool hf__window_has_room(const hf__window *window)
{
    return window->admitted_count < (unsigned)(HF__WINDOW_ROOM + window->extra);
}

static int64_t probe_us(const hf_client *client)
{
    return client->window.admitted_us + (is_congested(&client->window) ? 4 : 1) * backlog_us(client);
}

static void admit(hf__window *window, hf__window_entry *entry, int64_t now_us)
{
    entry->state = HF__WINDOW_ADMITTED;
    entry->admitted_us = window->admitted_us = now_us;
    entry->without_backlog = window->admitted_count < hf__window_least_room(window);
    DL_APPEND(window->admitted[entry->rank], entry);
    window->admitted_count++;
}

static void unlist(hf__window *window, hf__window_entry *entry)
{
    if (entry->state == HF__WINDOW_WAITING) {
        DL_DELETE(window->waiting[entry->rank], entry);
        window->waiting_count--;
    } else if (entry->state == HF__WINDOW_ADMITTED) {
        DL_DELETE(window->admitted[entry->rank], entry);
        window->admitted_count--;
    }
}

static int next_rank(const hf__window *window)
{
    return window->waiting[HF__WINDOW_RELEASE] != NULL ? HF__WINDOW_RELEASE : HF__WINDOW_ATTEMPT;
}

static void admit_next(hf__window *window, int64_t now_us)
{
    hf__window_entry *entry = window->waiting[next_rank(window)];

    HF_ASSERT(entry != NULL && entry->wake != NULL, "the window counts its waiting entries, and each can be woken");
    unlist(window, entry);
    admit(window, entry, now_us);
    entry->wake(entry);
}

static void fill(hf__window *window, int64_t now_us)
{
    while (window->waiting_count > 0 && hf__window_has_room(window))
        admit_next(window, now_us);
}

bool hf__window_enter(hf_client *client, hf__window_entry *entry, int rank, int64_t now_us)
{
    hf__window *window = &client->window;

    HF_ASSERT(entry->state == HF__WINDOW_OUTSIDE, "a request leaves the window before it enters again");
    entry->rank = (uint8_t)rank;
    forget_old_congestion(window, now_us);
    if (entry->wake == NULL || hf__window_has_room(window)) {
        admit(window, entry, now_us);
        return true;
    }
    entry->state = HF__WINDOW_WAITING;
    DL_APPEND(window->waiting[rank], entry);
    window->waiting_count++;
    prolong_congestion(client, now_us);
    hf__schedule_step(&client->renewer, probe_us(client));
    return false;
}

/* A slow reply without a backlog shows that the network or the server has slowed down. */
static void note_reply_time(hf__window *window, const hf__window_entry *entry, int64_t took_us)
{
    if (window->quickest_us == 0 || took_us < window->quickest_us)
        window->quickest_us = took_us;
    else if (entry->without_backlog)
        window->quickest_us += (took_us - window->quickest_us) / SMOOTHING;
}

/* The feedback is late, and overshoots. After congestion, a low aim would leave a slow store idle. */
static int64_t aim_us(const hf_client *client)
{
    const hf__window *window = &client->window;

    return window->quickest_us + (is_congested(window) ? 2 * backlog_us(client) : backlog_us(client) / 2);
}

/* A busy server's reply time is proportional to the window. So the replies of one round trip together scale the window
 * by aim_us / took_us, but at most double it. */
static void resize(hf__window *window, int64_t took_us, int64_t aim_us)
{
    double change = (double)(aim_us - took_us) / (double)took_us;

    if (change < 0 || window->waiting_count > 0)
        window->extra = MAX(window->extra + MIN(change, 1), (double)hf__window_least_room(window) - HF__WINDOW_ROOM);
}

/* Only a reply of the same rank shows that a request is stuck, because a store may run releases first. */
static void discount_overtaken(hf__window *window, int rank, int64_t admitted_by_us)
{
    hf__window_entry *oldest;

    while ((oldest = window->admitted[rank]) != NULL && oldest->admitted_us <= admitted_by_us) {
        unlist(window, oldest);
        oldest->state = HF__WINDOW_OVERTAKEN;
    }
}

/* One sign alone has other causes: a timeout may be that of one name or node, and slowness may come from distance. */
void hf__window_note_sign(hf_client *client, int sign, int64_t now_us)
{
    int64_t *until_us = client->window.sign_until_us;
    int      recent = 0;

    until_us[sign] = hf__after_ms(now_us, 2 * client->server_timeout_ms);
    for (int i = 0; i < HF__WINDOW_SIGNS; i++)
        recent += now_us < until_us[i];
    if (recent < 2)
        return;
    until_us[HF__WINDOW_TIMEOUT] = until_us[HF__WINDOW_SLOW_RENEWAL] = 0; /* each of these counts once */
    client->window.extra = CONGESTED_ROOM - HF__WINDOW_ROOM;
    prolong_congestion(client, now_us);
}

static bool is_slow(const hf_client *client, const hf__window_entry *entry, int64_t now_us)
{
    return entry->state != HF__WINDOW_WAITING &&
           now_us >= hf__after_ms(entry->admitted_us, client->server_timeout_ms / RESERVE_DIVISOR);
}

void hf__window_leave(hf_client *client, hf__window_entry *entry, bool answered, int64_t now_us)
{
    hf__window *window = &client->window;

    if (entry->state == HF__WINDOW_OUTSIDE)
        return;
    if (is_slow(client, entry, now_us))
        hf__window_note_sign(client, answered ? HF__WINDOW_SLOW_REPLY : HF__WINDOW_TIMEOUT, now_us);
    unlist(window, entry);
    entry->state = HF__WINDOW_OUTSIDE;
    if (answered) {
        int64_t took_us = MAX(now_us - entry->admitted_us, 1);
        window->answered_us = now_us;
        note_reply_time(window, entry, took_us);
        resize(window, took_us, aim_us(client));
        discount_overtaken(window, entry->rank, entry->admitted_us - backlog_us(client));
    }
    fill(window, now_us);
}

int64_t hf__window_wait_until(const hf_client *client, int64_t deadline_us)
{
    int64_t timeout_us = client->server_timeout_ms * HF_US_PER_MS;

    if (deadline_us == HF_NEVER_US)
        return HF_NEVER_US;
    return deadline_us - timeout_us / RESERVE_DIVISOR - MIN(client->window.quickest_us, timeout_us / 2);
}

int hf__window_fail(const hf_client *client, int64_t now_us, hf_error *err)
{
    const hf__window *window = &client->window;

    if (window->answered_us == 0 || now_us > hf__after_ms(window->answered_us, client->server_timeout_ms / 2))
        return hf__fail(err, HF_EUNREACHABLE,
                        "the store %.200s did not answer earlier requests in time, so this one was not sent",
                        client->url);
    return hf__fail(err, HF_EUNREACHABLE,
                    "the request timed out in this client's own queue and was not sent; the %s store is answering, but "
                    "calls arrive faster. Start fewer calls at once, or allow a longer wait or server timeout",
                    client->scheme);
}

int64_t hf__window_step(hf_client *client, int64_t now_us)
{
    hf__window *window = &client->window;

    forget_old_congestion(window, now_us);
    fill(window, now_us);
    if (window->waiting_count > 0 && now_us >= probe_us(client))
        admit_next(window, now_us);
    return window->waiting_count > 0 ? probe_us(client) : HF_NEVER_US;
}
