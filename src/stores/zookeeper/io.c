/* SPDX-License-Identifier: MIT */
/* See io.h. */
#include "stores/zookeeper/io.h"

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

#define SLICE_US (100 * HF_US_PER_MS)
#define ALOOF_US (20 * HF_US_PER_MS) /* how long the timer thread leaves the socket to drivers */
#define PROBE_S 1                    /* idle time before a TCP keepalive probe */
#define LOST_MIN_MS 500              /* long enough to retransmit a lost packet */
#define MOST 64                      /* replies per turn, while other threads wait for the mutex */
#define LEFT_MOST 5                  /* the failover timeout doubles for this many rounds of all servers */

static int64_t earlier(int64_t a_us, int64_t b_us)
{
    return a_us < b_us ? a_us : b_us;
}

/* When to abandon a silent server for another one. Its requests have timed out by then, whereas the C client would
 * wait for two thirds of the session timeout. The timeout doubles with each round of all servers. */
static int64_t leave_at_us(const hf__zk *zk)
{
    int64_t since_us = zk->last_input_us, patience_ms = zk->base.env->server_timeout_ms;

    if (zk->connected && zk->unanswered == 0)
        return HF_NEVER_US;
    if (zk->connected && zk->owed_us > since_us)
        since_us = zk->owed_us;
    return hf__after_ms(since_us, patience_ms << zk->left / zk->address_count);
}

/* Shuts the socket down, which the C client sees as a broken connection. Checks for input first, because this
 * process may have been suspended. */
static int64_t leave_if_silent(hf__zk *zk, int fd, int64_t next_us)
{
    struct pollfd said = {.fd = fd, .events = POLLIN};
    int64_t       now_us, leave_us;

    if (zk->address_count < 2)
        return next_us;
    now_us = hf__now_us();
    if (fd < 0)
        zk->last_input_us = now_us;
    leave_us = leave_at_us(zk);
    if (fd < 0 || leave_us > now_us)
        return earlier(next_us, leave_us);
    if (poll(&said, 1, 0) > 0)
        return now_us;
    zk->left += zk->left < LEFT_MOST * zk->address_count;
    zk->last_input_us = now_us;
    shutdown(fd, SHUT_RDWR);
    return now_us;
}

static void set(int fd, int level, int option, int value)
{
    setsockopt(fd, level, option, &value, sizeof value);
}

/* A firewall may forget a connection and then drop its packets silently. With these options the kernel reports that
 * within half of the server timeout, which leaves time to resend the request on a new connection. They do not detect
 * a hung server, whose kernel still responds. */
static void notice_death(hf__zk *zk, int fd)
{
    int64_t patience_ms = zk->base.env->server_timeout_ms / 2;

    if (zk->tuned || fd < 0)
        return;
    zk->tuned = true;
    set(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set(fd, IPPROTO_TCP, TCP_KEEPIDLE, PROBE_S);
    set(fd, IPPROTO_TCP, TCP_KEEPINTVL, PROBE_S);
    set(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, (int)(patience_ms > LOST_MIN_MS ? patience_ms : LOST_MIN_MS));
}

/* Asks the C client which events it needs, and returns when to ask again. In this call the C client sends pings,
 * drops a silent connection and opens a new one. Its callbacks may run. */
static int64_t ask(hf__zk *zk, struct pollfd *want)
{
    struct timeval left = {0};
    int            interest = 0, rc;
    int64_t        next_us;

    want->fd = -1;
    want->events = want->revents = 0;
    if (hf__zk_is_done_with(zk))
        return HF_NEVER_US;
    if (hf__now_us() < zk->backoff_until_us)
        return zk->backoff_until_us;
    rc = hf__zk_c.zookeeper_interest(zk->handle, &want->fd, &interest, &left);
    if (rc == ZINVALIDSTATE || hf__zk_is_done_with(zk)) {
        want->fd = -1;
        return HF_NEVER_US;
    }
    if (rc != ZOK) { /* it dropped a connection; the next call opens another */
        hf__zk_record_disconnect(zk);
        want->fd = -1;
        return hf__now_us() + HF_US_PER_MS;
    }
    notice_death(zk, want->fd);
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
    return leave_if_silent(zk, want->fd, next_us);
}

/* The C client reads one reply per call. */
static void go_on(hf__zk *zk, short seen, const bool *enough)
{
    zhandle_t *handle = zk->handle;
    int        events = 0;

    if ((seen & POLLIN) != 0)
        zk->last_input_us = hf__now_us();
    if ((seen & (POLLIN | POLLHUP | POLLERR)) != 0)
        events |= HF__ZK_WANTS_READ;
    if ((seen & (POLLOUT | POLLHUP | POLLERR)) != 0)
        events |= HF__ZK_WANTS_WRITE;
    for (int i = 0; i < MOST && events != 0; i++) {
        int rc = hf__zk_c.zookeeper_process(handle, events);
        if (hf__zk_is_lost(rc))
            hf__zk_record_disconnect(zk);
        if (rc != ZOK || (enough != NULL && *enough))
            return;
        events &= HF__ZK_WANTS_READ;
    }
}

static void wait_for(struct pollfd *want, int64_t until_us)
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
static void lead(hf__zk *zk, const hf__zk_driver *driver, int64_t until_us)
{
    struct pollfd want;
    int64_t       next_us;

    zk->leading = zk->led = true;
    next_us = earlier(ask(zk, &want), earlier(until_us, hf__now_us() + SLICE_US));
    if (!driver->finished) {
        hf__zk_unlock(zk);
        wait_for(&want, next_us);
        hf__zk_lock(zk);
        if (want.revents != 0 && zk->handle != NULL && !hf__zk_is_done_with(zk))
            go_on(zk, want.revents, &driver->finished);
    }
    zk->leading = false;
    if (zk->handle == NULL)
        pthread_cond_broadcast(&zk->moved);
}

static void follow(hf__zk *zk, hf__zk_driver *driver, int64_t until_us)
{
    if (!driver->follows)
        hf__cond_init(&driver->wake);
    driver->follows = true;
    DL_APPEND(zk->followers, driver);
    hf__zk_unlock(zk); /* another thread may be waiting for a deferred completion */
    hf__zk_lock(zk);
    if (!driver->finished && (zk->leading || zk->handle == NULL || hf__zk_is_done_with(zk)))
        hf__cond_wait_until(&driver->wake, &zk->mutex, until_us);
    DL_DELETE(zk->followers, driver);
}

/* A leaving driver hands the I/O to the next driver, or to the timer thread. */
static void pass_on(hf__zk *zk)
{
    if (zk->leading || zk->handle == NULL)
        return;
    if (zk->followers != NULL)
        pthread_cond_signal(&zk->followers->wake);
    else if (!zk->pumping && (zk->ops != NULL || zk->watches != NULL))
        hf__loop_wake(&zk->clock);
}

void hf__zk_io_drive(hf__zk *zk, hf__zk_driver *driver, int64_t until_us)
{
    zk->inside++;
    while (!driver->finished && hf__now_us() < until_us) {
        if (zk->leading || zk->handle == NULL || hf__zk_is_done_with(zk))
            follow(zk, driver, earlier(until_us, hf__now_us() + SLICE_US));
        else
            lead(zk, driver, until_us);
    }
    pass_on(zk);
    if (driver->follows)
        pthread_cond_destroy(&driver->wake);
    if (--zk->inside == 0 && zk->closing)
        pthread_cond_broadcast(&zk->moved);
}

void hf__zk_io_finish(hf__zk_driver *driver)
{
    driver->finished = true;
    if (driver->follows)
        pthread_cond_signal(&driver->wake);
}

void hf__zk_io_expect(hf__zk *zk)
{
    if (!zk->leading && !zk->pumping)
        hf__loop_wake(&zk->clock);
}

/* Leaves the socket alone while the only expected input is replies that drivers read themselves. */
int64_t hf__zk_io_pump(hf__zk *zk)
{
    struct pollfd want;
    bool          was_led = zk->led;
    int64_t       next_us;

    zk->led = zk->pumping = false;
    zk->clock.fd = -1;
    if (zk->handle == NULL || hf__zk_is_done_with(zk))
        return HF_NEVER_US;
    if (zk->leading || (was_led && zk->ops == NULL && zk->watches == NULL))
        return hf__now_us() + ALOOF_US;
    next_us = ask(zk, &want);
    if (want.fd >= 0 && poll(&want, 1, 0) > 0) {
        zk->pumping = true; /* operations begun by callbacks need not wake this thread */
        go_on(zk, want.revents, NULL);
        next_us = zk->handle != NULL ? ask(zk, &want) : HF_NEVER_US;
    }
    zk->pumping = want.fd >= 0;
    zk->clock.fd = want.fd;
    zk->clock.events = want.events;
    return next_us;
}

/* Returns a duplicate of the handle's socket, or -1. */
static int second_of_socket(zhandle_t *handle)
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
    bool       connected = zk->connected || !zk->answered; /* the C client may be connected to another service */

    zk->handle = NULL;
    zk->connected = false;
    while (zk->leading)
        hf__cond_wait_until(&zk->moved, &zk->mutex, hf__now_us() + SLICE_US);
    zk->handle = handle; /* for the C client's callbacks */
    *fd = handle != NULL && connected ? second_of_socket(handle) : -1;
    zk->handle = NULL;
    return handle;
}

void hf__zk_io_hear_out(int fd, int64_t until_us)
{
    struct pollfd said = {.fd = fd, .events = POLLIN};
    char          bytes[4096];

    do
        wait_for(&said, until_us);
    while (said.revents != 0 && recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0 && hf__now_us() < until_us);
    close(fd);
}

void hf__zk_io_await_drivers(hf__zk *zk)
{
    while (zk->inside > 0)
        hf__cond_wait_until(&zk->moved, &zk->mutex, hf__now_us() + SLICE_US);
}
