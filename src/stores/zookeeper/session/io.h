/* SPDX-License-Identifier: MIT */
/*
 * Decides which thread does the session's I/O.
 *
 * The C client has no thread of its own. One of our threads must ask it which events it needs, poll for them, and
 * let it process them. A caller that needs a reply (a driver) does this itself, and also completes the replies for
 * other callers. One driver polls at a time. The others sleep, and one of them takes over when it leaves. The timer
 * thread does the I/O that has no driver: pings, watches, reconnects and non-blocking requests.
 *
 * While drivers are active the timer thread does not poll the socket, because each of their replies would wake it.
 * It resumes when no driver has polled for a while, or when the last driver wakes it because more input is expected.
 *
 * All functions but hf__zk_io_drain() are called under the store's mutex and release it while they wait. Waits are
 * cut into slices, so that closing the handle waits for one slice at most.
 */
#ifndef HF_ZOOKEEPER_SESSION_IO_H
#define HF_ZOOKEEPER_SESSION_IO_H

#include "stores/zookeeper/session/state.h"

/* A caller that waits for a reply. Lives on that caller's stack. */
struct hf__zk_driver {
    bool           finished; /* the request is complete, or its results are ready */
    bool           has_waited;
    pthread_cond_t wake;
    hf__zk_driver *prev, *next;
};

/* Does I/O, or waits for the thread that does, until the driver is finished or until_us. */
void hf__zk_io_drive(hf__zk *zk, hf__zk_driver *driver, int64_t until_us);

/* Marks the driver as finished and wakes it. */
void hf__zk_io_finish(hf__zk_driver *driver);

/* Announces a reply that may have no driver. Wakes the timer thread if no thread polls. */
void hf__zk_io_expect(hf__zk *zk);

/* The timer thread's share of the I/O. Returns the time at which to call it again. */
int64_t hf__zk_io_background_step(hf__zk *zk);

/* Takes the handle away from the I/O threads and returns it, or NULL if there is none. Sets *fd to a duplicate of
 * its socket, or to -1. Pass that to hf__zk_io_drain() after closing the handle. */
zhandle_t *hf__zk_io_take_handle(hf__zk *zk, int *fd);

/* Reads until the server closes the connection, then closes fd. Closing a socket with unread data resets the
 * connection. The server may then discard the close-session request, and keep the session's nodes until it times
 * out. */
void hf__zk_io_drain(int fd, int64_t until_us);

/* Waits until all threads have left hf__zk_io_drive(). */
void hf__zk_io_await_drivers(hf__zk *zk);

#endif
