/* SPDX-License-Identifier: MIT */
/* The socket has an abstract address, which any process may use. So each side asks the kernel who the other is. */
#include "run/waiting/loan.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "run/process/helper.h"
#include "run/process/process.h"

#define ANSWER_MS 5000 /* only a stopped lender takes this long */
#define LENT 1

/* The containers of a pod share their abstract addresses, but not their pids. */
static struct sockaddr_un address_of(pid_t lender)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat        pids = {0};

    stat("/proc/self/ns/pid", &pids);
    snprintf(address.sun_path + 1, sizeof(address.sun_path) - 1, "holdfast-reader-%ju-%d", (uintmax_t)pids.st_ino,
             (int)lender);
    return address;
}

static pid_t peer_of(int socket)
{
    struct ucred peer;

    return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) == 0 ? peer.pid : 0;
}

static bool watch(const struct lender *lender, int socket)
{
    return epoll_ctl(lender->events, EPOLL_CTL_ADD, socket, &(struct epoll_event){.events = EPOLLIN | EPOLLET}) == 0;
}

void lender_open(struct lender *lender)
{
    struct sockaddr_un address = address_of(getpid());

    *lender = (struct lender){.listener = loan_socket(), .events = epoll_create1(EPOLL_CLOEXEC)};
    if (bind(lender->listener, (struct sockaddr *)&address, sizeof(address)) != 0 ||
        listen(lender->listener, SOMAXCONN) != 0 || !watch(lender, lender->listener))
        lender_close(lender);
}

static bool lend(struct lender *lender, int socket)
{
    int *loans = realloc(lender->loans, (lender->count + 1) * sizeof(*loans));

    if (loans == NULL)
        return false;
    lender->loans = loans;
    if (!watch(lender, socket))
        return false;
    loans[lender->count++] = socket;
    helper_send(socket, LENT);
    return true;
}

void lender_serve(struct lender *lender, pid_t guardian)
{
    size_t kept = 0;
    int    socket;

    while (epoll_wait(lender->events, &(struct epoll_event){0}, 1, 0) > 0)
        ;
    for (size_t i = 0; i < lender->count; i++)
        if (loan_is_lost(lender->loans[i]))
            close(lender->loans[i]);
        else
            lender->loans[kept++] = lender->loans[i];
    lender->count = kept;
    for (int i = 0; i < SOMAXCONN && (socket = accept4(lender->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0; i++)
        if (!process_descends_from(peer_of(socket), guardian) || !lend(lender, socket))
            close(socket);
}

void lender_close(struct lender *lender)
{
    for (size_t i = 0; i < lender->count; i++)
        close(lender->loans[i]);
    if (lender->listener >= 0)
        close(lender->listener);
    if (lender->events >= 0)
        close(lender->events);
    free(lender->loans);
    *lender = (struct lender)LENDER_INIT;
}

int loan_socket(void)
{
    return socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

bool loan_take(int socket, pid_t lender)
{
    struct sockaddr_un address = address_of(lender);

    if (connect(socket, (struct sockaddr *)&address, sizeof(address)) != 0)
        return false;
    if (peer_of(socket) == lender && helper_receive(socket, ANSWER_MS) == LENT)
        return true;
    shutdown(socket, SHUT_RDWR);
    return false;
}

bool loan_is_lost(int socket)
{
    return poll(&(struct pollfd){socket, POLLIN, 0}, 1, 0) > 0;
}
