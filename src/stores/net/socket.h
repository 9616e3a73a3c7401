/* SPDX-License-Identifier: MIT */
/*
 * Stream sockets: non-blocking connect and send, and receive with a deadline. All sockets close on exec, none raises
 * SIGPIPE, and a signal makes no call fail.
 *
 * On Linux a receive is usually one system call, which waits for one slice. Only close to a deadline does it call
 * poll() first.
 */
#ifndef HF_TRANSPORT_SOCKET_H
#define HF_TRANSPORT_SOCKET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/os/socket_io.h"
#include "base/url/host_list.h"

#define HF__SOCKET_SLICE_MS HF__OS_RECEIVE_WAIT_MS

struct addrinfo;

typedef struct hf__address {
    const hf__host_port    *host; /* whose address it is; nullptr for a Unix socket */
    struct sockaddr_storage socket;
    socklen_t               len;
} hf__address;

hf__address hf__address_of(const hf__host_port *host, const struct addrinfo *found);

/* Starts to connect. Returns the descriptor or a negative errno. -EAGAIN means that a Unix socket's backlog is full. */
int hf__socket_connect(const hf__address *address);

/* Whether this errno means that the process has run out of descriptors or memory. */
bool hf__socket_is_exhausted(int error);

/* Returns 0 if the socket is connected and ready for use, EINPROGRESS if not yet, or the errno of the failure. */
int hf__socket_connected(int fd);

/* Makes the connection fail if the peer acknowledges no data for a third of the server timeout, or longer on a slow
 * network. */
void hf__socket_set_ack_timeout(int fd, int64_t server_timeout_ms);

/* Sends without blocking. Returns the number of bytes sent, possibly 0, or a negative errno. */
int64_t hf__socket_send(int fd, const void *bytes, size_t len);

#define HF__SOCKET_NOTHING 0
#define HF__SOCKET_END INT64_MIN

/* Receives once, waiting until until_us (0: not at all) but for one slice at most. Returns the number of bytes,
 * HF__SOCKET_NOTHING, HF__SOCKET_END if the peer has closed, or a negative errno. */
int64_t hf__socket_receive(int fd, void *bytes, size_t size, int64_t until_us);

/* Polls until until_us, for one slice at most. Returns revents, or 0. A signal ends the wait early. */
short hf__socket_wait(int fd, short events, int64_t until_us);

/* SO_LINGER of zero: close() will reset the connection. */
void hf__socket_reset_on_close(int fd);

#endif
