/* SPDX-License-Identifier: MIT */
/* See dial.h. Each state has a function that returns the next state, or the same one if the dial must wait. */
#include "stores/net/dial.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/un.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time/clock.h"

/* TCP repeats a lost SYN after a second, which is longer than a short lease can wait at the end of an outage. A second
 * socket for the address halves that. */
constexpr int64_t SPARE_MS = 500;

hf__dial *hf__dial_new(hf__address address, size_t turn)
{
    hf__dial *dial = malloc(sizeof *dial);

    if (dial != nullptr)
        *dial = (hf__dial){.address = address, .turn = turn, .spare_fd = -1, .spare_us = HF_NEVER_US};
    return dial;
}

static void drop_spare(hf__dial *dial)
{
    if (dial->spare_fd >= 0)
        hf__os_close_socket(dial->spare_fd);
    dial->spare_fd = -1;
    dial->spare_us = HF_NEVER_US;
}

static void release(hf__dial *dial, const hf__dial_plan *plan)
{
    drop_spare(dial);
    hf__resolve_unref(dial->lookup);
    if (dial->stream != nullptr)
        plan->protocol->destroy(dial->stream);
    dial->lookup = nullptr;
    dial->stream = nullptr;
}

void hf__dial_free(hf__dial *dial, const hf__dial_plan *plan)
{
    release(dial, plan);
    free(dial);
}

static void note_answer(hf__dial *dial)
{
    int64_t now_us = hf__now_us();

    dial->answered_us += now_us - dial->since_us;
    dial->since_us = now_us;
}

static hf__dial_state fail_sys(hf__dial *dial, int sys, const char *what)
{
    hf__fail_sys(&dial->err, hf__socket_is_exhausted(sys) ? HF_EEXHAUSTED : HF_EUNREACHABLE, sys, "%s %s %s", what,
                 dial->stream->kind, dial->stream->address);
    return HF__DIAL_FAILED;
}

static const char *tls_advice(const hf__dial_plan *plan)
{
    return plan->protocol->tls_advice != nullptr ? plan->protocol->tls_advice : "is it a port without TLS?";
}

/* ---- finding the address ---- */

/* Names the stream "host:port", and adds the numeric address if that is known and differs. */
static void name_stream(hf__dial *dial)
{
    const hf__address *address = &dial->address;
    char               host[HF__HOST_TEXT_SIZE], number[64];
    bool adds_number = address->len > 0 && strchr(address->host->name, ':') == nullptr &&
                       getnameinfo((const struct sockaddr *)&address->socket, address->len, number, sizeof number,
                                   nullptr, 0, NI_NUMERICHOST) == 0 &&
                       strcmp(number, address->host->name) != 0;

    hf__host_text(address->host, host);
    if (adds_number)
        snprintf(dial->stream->address, sizeof dial->stream->address, "%s (%s)", host, number);
    else
        snprintf(dial->stream->address, sizeof dial->stream->address, "%s", host);
}

/* The store has checked the length of the path. */
static hf__dial_state use_path(hf__dial *dial, const char *path)
{
    struct sockaddr_un local = {.sun_family = AF_UNIX};

    memcpy(local.sun_path, path, strlen(path) + 1);
    memcpy(&dial->address.socket, &local, sizeof local);
    dial->address.len = sizeof local;
    snprintf(dial->stream->address, sizeof dial->stream->address, "%s", path);
    return HF__DIAL_RESOLVED;
}

static hf__address address_at(const hf__host_port *host, const struct addrinfo *list, size_t index)
{
    while (index-- > 0)
        list = list->ai_next;
    return hf__address_of(host, list);
}

/* Keeps the address whose turn it is, and queues the others behind the dial. Frees the list. */
static hf__dial_state use_addresses(hf__dial *dial, const hf__dial_plan *plan, struct addrinfo *list)
{
    const hf__host_port *host = dial->address.host;
    size_t               count = 0, first = dial->turn / plan->count;
    hf__dial            *last = dial;

    for (const struct addrinfo *found = list; found != nullptr; found = found->ai_next)
        count++;
    dial->address = address_at(host, list, first % count);
    name_stream(dial);
    for (size_t i = 1; i < count && last != nullptr; i++) {
        hf__dial *other = hf__dial_new(address_at(host, list, (first + i) % count), dial->turn + i * plan->count);
        if (other != nullptr) {
            other->answered_us = dial->answered_us;
            other->next = last->next;
            last->next = other;
        }
        last = other;
    }
    freeaddrinfo(list);
    return last != nullptr ? HF__DIAL_RESOLVED : fail_sys(dial, ENOMEM, "no connection to");
}

static hf__dial_state begin(hf__dial *dial, const hf__dial_plan *plan)
{
    struct addrinfo *list;

    dial->since_us = hf__now_us();
    dial->stream = calloc(1, plan->protocol->size);
    if (dial->stream == nullptr) {
        hf__fail(&dial->err, HF_EEXHAUSTED, "out of memory for a connection");
        return HF__DIAL_FAILED;
    }
    dial->stream->fd = -1;
    dial->stream->kind = plan->kind;
    if (plan->path != nullptr)
        return use_path(dial, plan->path);
    name_stream(dial);
    if (dial->address.len > 0)
        return HF__DIAL_RESOLVED;
    list = hf__resolve_numeric(dial->address.host->name, dial->address.host->port);
    return list != nullptr ? use_addresses(dial, plan, list) : HF__DIAL_RESOLVING;
}

static hf__dial_state resolve(hf__dial *dial, const hf__dial_plan *plan)
{
    struct addrinfo *list;
    int              error;

    if (dial->lookup == nullptr)
        dial->lookup = hf__resolve_start(dial->address.host->name, dial->address.host->port);
    if (dial->lookup == nullptr)
        return errno == EAGAIN ? HF__DIAL_RESOLVING : fail_sys(dial, errno, "cannot resolve the name of");
    if (!hf__resolve_take(dial->lookup, &list, &error))
        return HF__DIAL_RESOLVING;
    hf__resolve_unref(dial->lookup);
    dial->lookup = nullptr;
    if (list == nullptr) {
        hf__fail(&dial->err, HF_EUNREACHABLE, "cannot resolve the name of %s %s: %s", dial->stream->kind,
                 dial->stream->address, error == EAI_SYSTEM ? "system error" : gai_strerror(error));
        return HF__DIAL_FAILED;
    }
    note_answer(dial);
    return use_addresses(dial, plan, list);
}

/* ---- connecting ---- */

static hf__dial_state open_socket(hf__dial *dial, const hf__dial_plan *plan)
{
    int fd = hf__socket_connect(&dial->address);

    if (fd == -EAGAIN && plan->path != nullptr)
        return HF__DIAL_RESOLVED;
    if (fd < 0)
        return fail_sys(dial, -fd, "cannot connect to");
    dial->stream->fd = fd;
    dial->spare_us = hf__after_ms(hf__now_us(), SPARE_MS);
    return HF__DIAL_CONNECTING;
}

/* Returns what hf__socket_connected() does. If the spare has a result, it replaces the stream's socket. */
static int try_spare(hf__dial *dial)
{
    int result;

    if (hf__now_us() >= dial->spare_us) {
        dial->spare_fd = hf__socket_connect(&dial->address);
        dial->spare_us = HF_NEVER_US;
    }
    result = dial->spare_fd >= 0 ? hf__socket_connected(dial->spare_fd) : EINPROGRESS;
    if (result == EINPROGRESS)
        return EINPROGRESS;
    hf__os_close_socket(dial->stream->fd);
    dial->stream->fd = dial->spare_fd;
    dial->spare_fd = -1;
    dial->since_us += SPARE_MS * HF_US_PER_MS; /* that time was silence */
    return result;
}

static hf__dial_state await_socket(hf__dial *dial, const hf__dial_plan *plan)
{
    int result = hf__socket_connected(dial->stream->fd);

    if (result == EINPROGRESS)
        result = try_spare(dial);
    if (result == EINPROGRESS)
        return HF__DIAL_CONNECTING;
    if (result != 0)
        return fail_sys(dial, result, "cannot connect to");
    drop_spare(dial);
    if (plan->ack_ms > 0)
        hf__socket_set_ack_timeout(dial->stream->fd, plan->ack_ms);
    if (plan->tls->on && hf__tls_new(&dial->stream->tls, plan->tls, dial->address.host->name, &dial->err) != HF_OK)
        return HF__DIAL_FAILED;
    note_answer(dial);
    return plan->tls->on ? HF__DIAL_SECURING : HF__DIAL_READY;
}

/* ---- the handshakes ---- */

/* The server sends one flight, or two before TLS 1.3. The client's last message leaves with the store's first. */
static hf__dial_state secure(hf__dial *dial, const hf__dial_plan *plan)
{
    hf__stream *stream = dial->stream;
    bool        had_answered = stream->has_answered;
    int         result = hf__stream_secure(stream, &dial->err);

    if (result > 0 || (result == 0 && stream->has_answered && !had_answered))
        note_answer(dial);
    if (result >= 0)
        return result > 0 ? HF__DIAL_READY : HF__DIAL_SECURING;
    if (result == HF__STREAM_REFUSED)
        hf__stream_flush(stream); /* sends the alert */
    else if (hf__stream_fail(stream, result, &dial->err) == HF_EUNREACHABLE)
        hf__fail(&dial->err, HF_EUNREACHABLE, "%s %s ended the TLS handshake (%s)", stream->kind, stream->address,
                 tls_advice(plan));
    return HF__DIAL_FAILED;
}

static hf__dial_state start_handshake(hf__dial *dial, const hf__dial_plan *)
{
    dial->since_us = dial->handshake_us = hf__now_us();
    return HF__DIAL_SHAKING_HANDS;
}

static hf__dial_state shake_hands(hf__dial *dial, const hf__dial_plan *plan)
{
    int result = plan->protocol->shake_hands(dial->stream, plan->arg, &dial->err);

    if (result <= 0)
        return result == 0 ? HF__DIAL_SHAKING_HANDS : HF__DIAL_FAILED;
    note_answer(dial);
    return HF__DIAL_OPEN;
}

/* ---- steps and times ---- */

static void enter(hf__dial *dial, const hf__dial_plan *plan, hf__dial_state state)
{
    HF_ASSERT(state > dial->state, "a dial never goes back");
    dial->state = state;
    if (state == HF__DIAL_FAILED)
        release(dial, plan);
    HF_ASSERT(state == HF__DIAL_FAILED ? dial->err.status < 0
                                       : (dial->stream->fd >= 0) == (state >= HF__DIAL_CONNECTING),
              "a dial has an error if it has failed, and else a socket from CONNECTING on");
    HF_ASSERT(dial->lookup == nullptr && dial->spare_fd < 0, "a lookup and a spare socket end with their states");
}

void hf__dial_time_out(hf__dial *dial, const hf__dial_plan *plan)
{
    const char *kind = dial->stream->kind, *address = dial->stream->address;

    if (dial->state == HF__DIAL_RESOLVING)
        hf__fail(&dial->err, HF_EUNREACHABLE,
                 "the name of %s %s was not resolved in time: are the name servers reachable?", kind, address);
    else if (dial->state == HF__DIAL_RESOLVED)
        fail_sys(dial, EAGAIN, "cannot connect to");
    else if (dial->state == HF__DIAL_SECURING)
        hf__fail(&dial->err, HF_EUNREACHABLE, "%s %s did not answer in time (no answer to TLS: %s)", kind, address,
                 tls_advice(plan));
    else
        hf__fail(&dial->err, HF_EUNREACHABLE, "%s %s did not answer in time%s", kind, address,
                 dial->state == HF__DIAL_CONNECTING ? " (no connection)" : "");
    dial->has_timed_out = true;
    enter(dial, plan, HF__DIAL_FAILED);
}

static int64_t reply_due_us(const hf__dial *dial, const hf__dial_plan *plan)
{
    bool    is_talking = dial->state == HF__DIAL_SECURING || dial->state == HF__DIAL_SHAKING_HANDS;
    int64_t ms = is_talking ? plan->reply_ms : dial->state == HF__DIAL_CONNECTING ? plan->connect_ms : 0;

    return ms > 0 ? hf__after_ms(dial->since_us, ms) : HF_NEVER_US;
}

/* It looks for a reply before it looks at the time, because the process may have been stopped. */
bool hf__dial_step(hf__dial *dial, const hf__dial_plan *plan)
{
    static hf__dial_state (*const steps[])(hf__dial *, const hf__dial_plan *) = {
        [HF__DIAL_QUEUED] = begin,
        [HF__DIAL_RESOLVING] = resolve,
        [HF__DIAL_RESOLVED] = open_socket,
        [HF__DIAL_CONNECTING] = await_socket,
        [HF__DIAL_SECURING] = secure,
        [HF__DIAL_READY] = start_handshake,
        [HF__DIAL_SHAKING_HANDS] = shake_hands,
    };
    hf__dial_state before = dial->state, next;

    HF_ASSERT(before < HF__DIAL_OPEN, "a dial that has ended takes no step");
    next = steps[before](dial, plan);
    if (next != before)
        enter(dial, plan, next);
    else if (hf__now_us() >= reply_due_us(dial, plan))
        hf__dial_time_out(dial, plan);
    return dial->state != before;
}

size_t hf__dial_poll_for(const hf__dial *dial, const hf__dial_plan *plan, struct pollfd fds[HF__DIAL_FDS],
                         int64_t *due_us)
{
    *due_us = MIN(*due_us, MIN(reply_due_us(dial, plan), dial->spare_us));
    switch (dial->state) {
    case HF__DIAL_CONNECTING:
        fds[0] = (struct pollfd){.fd = dial->stream->fd, .events = POLLOUT};
        fds[1] = (struct pollfd){.fd = dial->spare_fd, .events = POLLOUT};
        return dial->spare_fd >= 0 ? 2 : 1;
    case HF__DIAL_SECURING:
    case HF__DIAL_SHAKING_HANDS:
        fds[0] = (struct pollfd){.fd = dial->stream->fd, .events = hf__stream_events(dial->stream)};
        return 1;
    case HF__DIAL_READY:
        return 0;
    default:
        if (dial->lookup != nullptr)
            fds[0] = (struct pollfd){.fd = hf__resolve_fd(dial->lookup), .events = POLLIN};
        else
            *due_us = MIN(*due_us, hf__after_ms(hf__now_us(), HF__DIAL_RECHECK_MS));
        return dial->lookup != nullptr;
    }
}
