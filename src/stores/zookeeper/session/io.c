/* SPDX-License-Identifier: MIT */
/* See io.h. */
#include "stores/zookeeper/session/io.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stddef.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/thread.h"
#include "stores/zookeeper/session/session_validity.h"

#define SLICE_US (100 * HF_US_PER_MS)
#define STANDBY_US (20 * HF_US_PER_MS) /* how long the timer thread leaves the socket to drivers */
#define KEEPALIVE_S 1                  /* idle time before a TCP keepalive probe */
#define USER_TIMEOUT_MIN_MS 500        /* long enough to retransmit a lost packet */
#define REPLIES_MAX 64                 /* replies per turn, while other threads wait for the mutex */
#define DOUBLINGS_MAX 5                /* the failover timeout doubles for this many rounds of all servers */

static int64_t earlier(int64_t a_us, int64_t b_us)
{
    return a_us < b_us ? a_us : b_us;
}

/* When to abandon a silent server for another one. Its requests have timed out by then, whereas the C client would
 * wait for two thirds of the session timeout. The timeout doubles with each round of all servers. */
static int64_t failover_at_us(const hf__zk *zk)
{
    int64_t since_us = zk->last_input_us, timeout_ms = zk->base.env->server_timeout_ms;

    if (zk->connected && zk->pending_calls == 0)
        return HF_NEVER_US;
    if (zk->connected && zk->pending_since_us > since_us)
        since_us = zk->pending_since_us;
    return hf__after_ms(since_us, timeout_ms << zk->failovers / zk->address_count);
}

/* Shuts the socket down, which the C client sees as a broken connection. Checks for input first, because this
 * process may have been suspended. */
static int64_t fail_over_if_silent(hf__zk *zk, int fd, int64_t next_us)
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    int64_t       now_us, failover_us;

    if (zk->address_count < 2)
        return next_us;
    now_us = hf__now_us();
    if (fd < 0)
        zk->last_input_us = now_us;
    failover_us = failover_at_us(zk);
    if (fd < 0 || failover_us > now_us)
        return earlier(next_us, failover_us);
    if (poll(&input, 1, 0) > 0)
        return now_us;
    zk->failovers += zk->failovers < DOUBLINGS_MAX * zk->address_count;
    zk->last_input_us = now_us;
    shutdown(fd, SHUT_RDWR);
    return now_us;
}

static void set_option(int fd, int level, int option, int value)
{
    setsockopt(fd, level, option, &value, sizeof value);
}

/* A firewall may forget a connection and then drop its packets silently. With these options the kernel reports that
 * within half of the server timeout, which leaves time to resend the request on a new connection. They do not detect
 * a hung server, whose kernel still responds. */
static void enable_keepalive(hf__zk *zk, int fd)
{
    int64_t timeout_ms = zk->base.env->server_timeout_ms / 2;

    if (zk->keepalive_set || fd < 0)
        return;
    zk->keepalive_set = true;
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_S);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT,
               (int)(timeout_ms > USER_TIMEOUT_MIN_MS ? timeout_ms : USER_TIMEOUT_MIN_MS));
}

/* Asks the C client which events it needs, and returns when to ask again. In this call the C client sends pings,
 * drops a silent connection and opens a new one. Its callbacks may run. */
static int64_t query_interest(hf__zk *zk, struct pollfd *want)
{
    struct timeval left = {0};
    int            interest = 0, rc;
    int64_t        next_us;

    want->fd = -1;
    want->events = want->revents = 0;
    if (hf__zk_handle_is_retired(zk))
        return HF_NEVER_US;
    if (hf__now_us() < zk->backoff_until_us)
        return zk->backoff_until_us;
    rc = hf__zk_c.zookeeper_interest(zk->handle, &want->fd, &interest, &left);
    if (rc == ZINVALIDSTATE || hf__zk_handle_is_retired(zk)) {
        want->fd = -1;
        return HF_NEVER_US;
    }
    if (rc != ZOK) { /* it dropped a connection; the next call opens another */
        hf__zk_record_disconnect(zk);
        want->fd = -1;
        return hf__now_us() + HF_US_PER_MS;
    }
    enable_keepalive(zk, want->fd);
    if ((interest & HF__ZK_WANTS_READ) != 0)
        want->events |= POLLIN;
    if ((interest & HF__ZK_WANTS_WRITE) != 0)
        want->events |= POLLOUT;
    next_us = hf__now_us() + (int64_t)left.tv_sec * HF_US_PER_S + left.tv_usec;
    if (zk->connected && zk->ops == NULL) /* it pings after a third of the session timeout */
        hf__zk_record_heartbeat(zk, next_us - zk->session_ms * HF_US_PER_MS / 3);
    /* The C client asks for a pause before it retries the servers, but takes the next call as the end of that pause.
     * The pause is skipped right after a disconnect. */
    if (want->fd < 0 && zk->skip_backoff)
        next_us = hf__now_us();
    zk->skip_backoff = zk->skip_backoff && want->fd >= 0;
    if (want->fd < 0)
        zk->backoff_until_us = next_us;
    return fail_over_if_silent(zk, want->fd, next_us);
}

/* The C client reads one reply per call. */
static void process_events(hf__zk *zk, short revents, const bool *finished)
{
    zhandle_t *handle = zk->handle;
    int        events = 0;

    if ((revents & POLLIN) != 0)
        zk->last_input_us = hf__now_us();
    if ((revents & (POLLIN | POLLHUP | POLLERR)) != 0)
        events |= HF__ZK_WANTS_READ;
    if ((revents & (POLLOUT | POLLHUP | POLLERR)) != 0)
        events |= HF__ZK_WANTS_WRITE;
    for (int i = 0; i < REPLIES_MAX && events != 0; i++) {
        int rc = hf__zk_c.zookeeper_process(handle, events);
        if (hf__zk_is_lost(rc))
            hf__zk_record_disconnect(zk);
        if (rc != ZOK || (finished != NULL && *finished))
            return;
        events &= HF__ZK_WANTS_READ;
    }
}

static void poll_until(struct pollfd *want, int64_t until_us)
{
    int64_t         left_us = until_us - hf__now_us();
    struct timespec left;

    if (left_us < 0)
        left_us = 0;
    left.tv_sec = (time_t)(left_us / HF_US_PER_S);
    left.tv_nsec = (long)(left_us % HF_US_PER_S) * 1000;
    if (ppoll(want, 1, &left, NULL) <= 0)
        want->revents = 0;
}

/* One round of I/O. The handle stays open meanwhile, because the closing thread waits while driver_polling is set. */
static void poll_once(hf__zk *zk, const hf__zk_driver *driver, int64_t until_us)
{
    struct pollfd want;
    int64_t       next_us;

    zk->driver_polling = zk->driver_polled = true;
    next_us = earlier(query_interest(zk, &want), earlier(until_us, hf__now_us() + SLICE_US));
    if (!driver->finished) {
        hf__zk_unlock(zk);
        poll_until(&want, next_us);
        hf__zk_lock(zk);
        if (want.revents != 0 && zk->handle != NULL && !hf__zk_handle_is_retired(zk))
            process_events(zk, want.revents, &driver->finished);
    }
    zk->driver_polling = false;
    if (zk->handle == NULL)
        pthread_cond_broadcast(&zk->changed);
}

static void wait_for_poller(hf__zk *zk, hf__zk_driver *driver, int64_t until_us)
{
    if (!driver->has_waited)
        hf__cond_init(&driver->wake);
    driver->has_waited = true;
    DL_APPEND(zk->waiting_drivers, driver);
    hf__zk_unlock(zk); /* another thread may be waiting for a deferred completion */
    hf__zk_lock(zk);
    if (!driver->finished && (zk->driver_polling || zk->handle == NULL || hf__zk_handle_is_retired(zk)))
        hf__cond_wait_until(&driver->wake, &zk->mutex, until_us);
    DL_DELETE(zk->waiting_drivers, driver);
}

/* A leaving driver hands the I/O to the next driver, or to the timer thread. */
static void hand_over_io(hf__zk *zk)
{
    if (zk->driver_polling || zk->handle == NULL)
        return;
    if (zk->waiting_drivers != NULL)
        pthread_cond_signal(&zk->waiting_drivers->wake);
    else if (!zk->timer_polling && (zk->ops != NULL || zk->watches != NULL))
        hf__loop_wake(&zk->timer_loop);
}

void hf__zk_io_drive(hf__zk *zk, hf__zk_driver *driver, int64_t until_us)
{
    zk->driver_count++;
    while (!driver->finished && hf__now_us() < until_us) {
        if (zk->driver_polling || zk->handle == NULL || hf__zk_handle_is_retired(zk))
            wait_for_poller(zk, driver, earlier(until_us, hf__now_us() + SLICE_US));
        else
            poll_once(zk, driver, until_us);
    }
    hand_over_io(zk);
    if (driver->has_waited)
        pthread_cond_destroy(&driver->wake);
    if (--zk->driver_count == 0 && zk->closing)
        pthread_cond_broadcast(&zk->changed);
}

void hf__zk_io_finish(hf__zk_driver *driver)
{
    driver->finished = true;
    if (driver->has_waited)
        pthread_cond_signal(&driver->wake);
}

void hf__zk_io_expect(hf__zk *zk)
{
    if (!zk->driver_polling && !zk->timer_polling)
        hf__loop_wake(&zk->timer_loop);
}

/* Leaves the socket alone while the only expected input is replies that drivers read themselves. */
int64_t hf__zk_io_background_step(hf__zk *zk)
{
    struct pollfd want;
    bool          driver_polled = zk->driver_polled;
    int64_t       next_us;

    zk->driver_polled = zk->timer_polling = false;
    zk->timer_loop.fd = -1;
    if (zk->handle == NULL || hf__zk_handle_is_retired(zk))
        return HF_NEVER_US;
    if (zk->driver_polling || (driver_polled && zk->ops == NULL && zk->watches == NULL))
        return hf__now_us() + STANDBY_US;
    next_us = query_interest(zk, &want);
    if (want.fd >= 0 && poll(&want, 1, 0) > 0) {
        zk->timer_polling = true; /* operations begun by callbacks need not wake this thread */
        process_events(zk, want.revents, NULL);
        next_us = zk->handle != NULL ? query_interest(zk, &want) : HF_NEVER_US;
    }
    zk->timer_polling = want.fd >= 0;
    zk->timer_loop.fd = want.fd;
    zk->timer_loop.events = want.events;
    return next_us;
}

/* Returns a duplicate of the handle's socket, or -1. */
static int dup_socket(zhandle_t *handle)
{
    struct timeval left;
    int            fd = -1, interest;

    if (hf__zk_c.zookeeper_interest(handle, &fd, &interest, &left) != ZOK || fd < 0)
        return -1;
    return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

zhandle_t *hf__zk_io_take_handle(hf__zk *zk, int *fd)
{
    zhandle_t *handle = zk->handle;
    bool       connected = zk->connected || !zk->verified; /* the C client may be connected to another service */

    zk->handle = NULL;
    zk->connected = false;
    while (zk->driver_polling)
        hf__cond_wait_until(&zk->changed, &zk->mutex, hf__now_us() + SLICE_US);
    zk->handle = handle; /* for the C client's callbacks */
    *fd = handle != NULL && connected ? dup_socket(handle) : -1;
    zk->handle = NULL;
    return handle;
}

void hf__zk_io_drain(int fd, int64_t until_us)
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    char          bytes[4096];

    do
        poll_until(&input, until_us);
    while (input.revents != 0 && recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0 && hf__now_us() < until_us);
    close(fd);
}

void hf__zk_io_await_drivers(hf__zk *zk)
{
    while (zk->driver_count > 0)
        hf__cond_wait_until(&zk->changed, &zk->mutex, hf__now_us() + SLICE_US);
}
