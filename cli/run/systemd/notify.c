/* SPDX-License-Identifier: MIT */
/*
 * A thread sends all messages. The main thread must not wait for a busy manager, and it could not feed the watchdog
 * while it opens the store or waits for --on-end.
 */
#include "run/systemd/notify.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/text.h"
#include "run/systemd/notify_proxy.h"

#define FEEDS_PER_TIMEOUT 4
#define FEED_MAX_MS 10000
#define TEXT_SIZE 2048

enum { READ_END, WRITE_END };

static struct {
    bool                active;
    struct notify_proxy proxy;
    int                 feed_ms;   /* -1: there is no watchdog */
    int                 outbox[2]; /* a socket pair with the messages for the thread, which ends with it */
    pthread_t           thread;
    _Atomic bool        running;
} service;

static int64_t number_in(const char *variable)
{
    const char *text = getenv(variable);
    int64_t     number;

    return text != NULL && text_parse_number(text, 1, INT64_MAX, &number) ? number : 0;
}

static bool names_another_process(const char *variable)
{
    return number_in(variable) != 0 && number_in(variable) != getpid();
}

static void send_text(const char *text)
{
    if (service.active)
        send(service.outbox[WRITE_END], text, strlen(text), MSG_NOSIGNAL);
}

/* Returns false once the outbox is shut down. */
static bool empty_outbox(void)
{
    char    text[TEXT_SIZE];
    ssize_t length;

    while ((length = recv(service.outbox[READ_END], text, sizeof(text) - 1, 0)) > 0) {
        text[length] = '\0';
        notify_proxy_send(&service.proxy, text);
    }
    return length != 0;
}

static void *serve(void *unused)
{
    struct pollfd fds[] = {{service.outbox[READ_END], POLLIN, 0}, {service.proxy.from_command, POLLIN, 0}};

    for (bool is_open = true; is_open;) {
        if (service.feed_ms > 0 && !atomic_load(&service.running))
            notify_proxy_send(&service.proxy, "WATCHDOG=1");
        poll(fds, 2, service.feed_ms);
        is_open = empty_outbox();
        notify_proxy_forward(&service.proxy);
    }
    return unused;
}

static bool start_thread(void)
{
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = pthread_create(&service.thread, NULL, serve, NULL);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return error == 0;
}

/* A standby is the service even if a script has started it. */
bool notify_start(bool standby)
{
    const char *manager = getenv("NOTIFY_SOCKET");
    int64_t     timeout_us = number_in("WATCHDOG_USEC");

    if (manager == NULL || !notify_proxy_can_reach(manager))
        return true;
    if (!standby && (names_another_process("SYSTEMD_EXEC_PID") || names_another_process("WATCHDOG_PID")))
        return true;
    service.feed_ms = timeout_us > 0 ? (int)MIN(timeout_us / 1000 / FEEDS_PER_TIMEOUT + 1, FEED_MAX_MS) : -1;
    service.active = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, service.outbox) == 0 &&
                     notify_proxy_open(&service.proxy, manager, standby) && start_thread();
    return service.active;
}

bool notify_is_active(void)
{
    return service.active;
}

const char *notify_variable(void)
{
    return service.active ? notify_proxy_bind(&service.proxy) : NULL;
}

void notify_status(const char *format, ...)
{
    char    text[TEXT_SIZE] = "STATUS=";
    size_t  used = strlen(text);
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text + used, sizeof(text) - used, format, arguments);
    va_end(arguments);
    text[strcspn(text, "\n")] = '\0';
    send_text(text);
}

/* An earlier command may have made itself the main process. */
void notify_standing_by(void)
{
    char text[40];

    snprintf(text, sizeof(text), "MAINPID=%d", (int)getpid());
    if (number_in("SYSTEMD_EXEC_PID") == getpid())
        send_text(text);
    send_text("READY=1");
}

void notify_set_running(bool running)
{
    if (atomic_exchange(&service.running, running) != running && service.feed_ms > 0)
        send_text("WATCHDOG=1");
}

void notify_finish(void)
{
    if (!service.active)
        return;
    notify_proxy_hurry(&service.proxy);
    shutdown(service.outbox[WRITE_END], SHUT_WR);
    pthread_join(service.thread, NULL);
    close(service.outbox[READ_END]);
    close(service.outbox[WRITE_END]);
    notify_proxy_close(&service.proxy);
    service.active = false;
}
