/* SPDX-License-Identifier: MIT */
/*
 * By default, systemd takes notifications only from the process that it has started. So the command sends its own to
 * a socket of `run`, which passes them on with their descriptors.
 *
 * A busy manager's queue may be full. As with sd_notify(3), a message then waits for room.
 */
#ifndef CLI_NOTIFY_PROXY_H
#define CLI_NOTIFY_PROXY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

struct notify_proxy {
    int                to_manager, from_command;
    struct sockaddr_un manager;
    socklen_t          manager_size;
    bool               standby;       /* the service outlasts its command */
    char               variable[128]; /* NOTIFY_SOCKET=..., once from_command has an address */
    _Atomic int64_t    give_up_us;    /* from then on, a message that finds no room is dropped */
};

/* `manager` is the value of $NOTIFY_SOCKET. notify_proxy_open() returns false and sets errno on failure. */
bool               notify_proxy_can_reach(const char *manager);
[[nodiscard]] bool notify_proxy_open(struct notify_proxy *proxy, const char *manager, bool standby);

/* Gives the command's socket an address if it has none. Returns the variable for the command, or NULL. */
const char *notify_proxy_bind(struct notify_proxy *proxy);

/* Sends a message of this process. It may block. */
void notify_proxy_send(const struct notify_proxy *proxy, const char *text);

/* Passes on the messages that have arrived. */
void notify_proxy_forward(struct notify_proxy *proxy);

/* Limits the wait for the manager to a few more seconds. Any thread may call it. */
void notify_proxy_hurry(struct notify_proxy *proxy);

void notify_proxy_close(struct notify_proxy *proxy);

#endif
