/* SPDX-License-Identifier: MIT */
/*
 * peers_delay_proxy PORT MICROSECONDS
 *
 * Forwards connections to PORT on loopback, and delays each direction. Prints the port on which it listens.
 *
 * The delay counts from the kernel's time of arrival and ends in a busy wait. The proxy's own wake-ups, which a network
 * does not have, therefore add nothing to it.
 */
#include <err.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define SOCKETS_MAX 512
#define PIECES_MAX 1024

typedef struct piece {
    int64_t due_ns;
    int     to;
    ssize_t len; /* 0 or less: the sender has closed */
    char    bytes[8192];
} piece;

/* polled[0] is the listener. Sockets 2n and 2n + 1 are the two sides of one connection. */
static struct pollfd polled[SOCKETS_MAX];
static int           sockets[SOCKETS_MAX];
static nfds_t        socket_count = 2;

static piece  queue[PIECES_MAX];
static size_t head, tail;

static int64_t nanoseconds(struct timespec time)
{
    return time.tv_sec * INT64_C(1000000000) + time.tv_nsec;
}

static struct timespec now(void)
{
    struct timespec time;

    clock_gettime(CLOCK_REALTIME, &time);
    return time;
}

static struct sockaddr_in loopback(int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static int start_listening(void)
{
    struct sockaddr_in address = loopback(0);
    socklen_t          len = sizeof address;
    int                fd = socket(AF_INET, SOCK_STREAM, 0);

    if (bind(fd, (struct sockaddr *)&address, len) != 0 || listen(fd, SOCKETS_MAX) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &len) != 0)
        err(1, "cannot listen");
    printf("%d\n", ntohs(address.sin_port));
    fflush(stdout);
    return fd;
}

static void add_socket(int fd)
{
    if (socket_count == SOCKETS_MAX)
        errx(1, "too many connections");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &(int){1}, sizeof(int));
    sockets[socket_count] = fd;
    polled[socket_count++] = (struct pollfd){.fd = fd, .events = POLLIN};
}

static void accept_client(int port)
{
    struct sockaddr_in address = loopback(port);
    int                server = socket(AF_INET, SOCK_STREAM, 0);

    if (connect(server, (struct sockaddr *)&address, sizeof address) != 0)
        err(1, "cannot connect to port %d", port);
    add_socket(accept(polled[0].fd, NULL, NULL));
    add_socket(server);
}

static void receive(nfds_t from, int64_t delay_ns)
{
    piece                        *p = &queue[tail++ % PIECES_MAX];
    struct timespec               arrival = now();
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof arrival)];
    struct iovec                  data = {p->bytes, sizeof p->bytes};
    struct msghdr                 message = {
                        .msg_iov = &data, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};

    p->len = recvmsg(sockets[from], &message, 0);
    if (p->len <= 0)
        polled[from].fd = -1;
    else if (message.msg_controllen == sizeof control)
        memcpy(&arrival, control + CMSG_LEN(0), sizeof arrival);
    p->to = sockets[from ^ 1];
    p->due_ns = nanoseconds(arrival) + delay_ns;
}

static void deliver_due(void)
{
    while (head < tail && queue[head % PIECES_MAX].due_ns <= nanoseconds(now())) {
        const piece *p = &queue[head++ % PIECES_MAX];

        if (p->len > 0)
            send(p->to, p->bytes, (size_t)p->len, MSG_NOSIGNAL);
        else
            shutdown(p->to, SHUT_WR);
    }
}

int main(int argc, char **argv)
{
    if (argc != 3)
        errx(64, "usage: peers_delay_proxy PORT MICROSECONDS");
    polled[0] = (struct pollfd){.fd = start_listening(), .events = POLLIN};
    polled[1].fd = -1;
    for (;;) {
        if (poll(polled, socket_count, head < tail ? 0 : -1) == 0)
            sched_yield();
        if (polled[0].revents != 0)
            accept_client(atoi(argv[1]));
        for (nfds_t i = 2; i < socket_count && tail - head < PIECES_MAX; i++)
            if (polled[i].revents != 0)
                receive(i, atoi(argv[2]) * INT64_C(1000));
        deliver_due();
    }
}
