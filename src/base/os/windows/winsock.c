/* SPDX-License-Identifier: MIT */
/* Starting Winsock, and its calls that stand in for those of POSIX. See winsock.h and the headers in include/. */
#include "base/os/windows/winsock.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>

#include "base/os/windows/errors.h"

#define ON_STACK 16

static void start_winsock(void)
{
    WSADATA unused;

    WSAStartup(MAKEWORD(2, 2), &unused);
}

/* A constructor cannot do this, because a DLL must not start Winsock while it is being loaded. */
static void need_winsock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, start_winsock);
}

int hf__winsock_checked(int result)
{
    if (result < 0)
        errno = hf__errno_of_winsock(WSAGetLastError());
    return result;
}

int hf__winsock_open(int family, int type)
{
    const DWORD flags = WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT;
    u_long      on = 1;

    need_winsock();
    int fd = hf__winsock_checked((int)WSASocketW(family, type, 0, NULL, 0, flags));
    if (fd < 0 || hf__winsock_checked(ioctlsocket(fd, FIONBIO, &on)) == 0)
        return fd;
    closesocket(fd);
    return -1;
}

#undef getaddrinfo

int hf__getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **list)
{
    need_winsock();
    return getaddrinfo(host, port, hints, list);
}

/* WSAPoll() fails if it has no socket, or is asked for POLLERR or POLLHUP. Returns how many sockets it gets. */
static ULONG copy_sockets(WSAPOLLFD *sockets, const struct pollfd *fds, nfds_t count)
{
    ULONG used = 0;

    for (nfds_t i = 0; i < count; i++)
        if (fds[i].fd >= 0)
            sockets[used++] = (WSAPOLLFD){.fd = fds[i].fd, .events = (short)(fds[i].events & (POLLIN | POLLOUT))};
    return used;
}

/* As on Linux, a socket that has ended or failed is also ready, since a call on it does not block. */
static void copy_events(struct pollfd *fds, nfds_t count, const WSAPOLLFD *next)
{
    for (nfds_t i = 0; i < count; i++) {
        fds[i].revents = 0;
        if (fds[i].fd < 0)
            continue;
        int ready = next->revents & (POLLERR | POLLHUP) ? next->events : 0;
        fds[i].revents = (short)(next->revents | ready);
        next++;
    }
}

/* WSAPoll() reports a failed connect since Windows 10 version 2004. Before, the attempt ends at its deadline. */
int poll(struct pollfd *fds, nfds_t count, int wait_ms)
{
    WSAPOLLFD  few[ON_STACK] = {0};
    WSAPOLLFD *sockets = count <= ON_STACK ? few : calloc(count, sizeof *sockets);
    int        ready = 0;

    if (sockets == NULL)
        return -1;
    ULONG used = copy_sockets(sockets, fds, count);
    if (used > 0)
        ready = hf__winsock_checked(WSAPoll(sockets, used, wait_ms));
    else
        Sleep(wait_ms >= 0 ? (DWORD)wait_ms : INFINITE);
    copy_events(fds, count, sockets);
    if (sockets != few)
        free(sockets);
    return ready;
}
