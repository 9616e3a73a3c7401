/* SPDX-License-Identifier: MIT */
/*
 * peers_delay_proxy PORT MICROSECONDS [sleep|count]
 *
 * Forwards connections to PORT on loopback, and delays each direction. Prints the port on which it listens.
 *
 * The delay counts from the kernel's time of arrival and ends in a busy wait. The proxy's own wake-ups, which a network
 * does not have, therefore add nothing to it. With `sleep` the delay is a little longer, but the proxy leaves its
 * processor to a client and a server that are under load.
 *
 * With `count` it sleeps too, and answers each byte of its standard input with the number of requests so far. A request
 * is all that a client sends on a connection before it gets a reply, so commands that travel together count as one.
 */
#include <err.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define SOCKETS_MAX 4096
#define PIECES_MAX 1024

typedef struct piece {
    int64_t due_ns;
    nfds_t  to;
    ssize_t len; /* 0 or less: the sender has closed */
    char    bytes[8192];
} piece;

/* polled[0] is the listener, and polled[1] the standard input. Socket 2n is a client's, and 2n + 1 its server's. */
static struct pollfd polled[SOCKETS_MAX];
static int           sockets[SOCKETS_MAX]; /* -1: the connection has ended */
static bool          shut_down[SOCKETS_MAX];
static bool          awaits_reply[SOCKETS_MAX];
static nfds_t        socket_count = 2;
static long          requests;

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

static nfds_t unused_pair(void)
{
    for (nfds_t i = 2; i < socket_count; i += 2)
        if (sockets[i] < 0)
            return i;
    if (socket_count == SOCKETS_MAX)
        errx(1, "too many connections");
    socket_count += 2;
    return socket_count - 2;
}

static void add_socket(nfds_t at, int fd)
{
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &(int){1}, sizeof(int));
    sockets[at] = fd;
    shut_down[at] = awaits_reply[at] = false;
    polled[at] = (struct pollfd){.fd = fd, .events = POLLIN};
}

static void accept_client(int port)
{
    struct sockaddr_in address = loopback(port);
    int                server = socket(AF_INET, SOCK_STREAM, 0);

    if (connect(server, (struct sockaddr *)&address, sizeof address) != 0)
        err(1, "cannot connect to port %d", port);
    nfds_t at = unused_pair();
    add_socket(at, accept(polled[0].fd, NULL, NULL));
    add_socket(at + 1, server);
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
    if (p->len > 0 && from % 2 == 0 && !awaits_reply[from]) {
        awaits_reply[from] = true;
        requests++;
    }
    p->to = from ^ 1;
    p->due_ns = nanoseconds(arrival) + delay_ns;
}

static void deliver_end(nfds_t to)
{
    shutdown(sockets[to], SHUT_WR);
    shut_down[to] = true;
    if (shut_down[to ^ 1]) {
        close(sockets[to]);
        close(sockets[to ^ 1]);
        sockets[to] = sockets[to ^ 1] = -1;
    }
}

static void deliver_due(void)
{
    while (head < tail && queue[head % PIECES_MAX].due_ns <= nanoseconds(now())) {
        const piece *p = &queue[head++ % PIECES_MAX];

        awaits_reply[p->to] = false;
        if (p->len > 0)
            send(sockets[p->to], p->bytes, (size_t)p->len, MSG_NOSIGNAL);
        else
            deliver_end(p->to);
    }
}

/* Waits until a socket is readable or, at most, until the next piece is due. */
static void await_work(bool may_sleep)
{
    int64_t         left_ns = may_sleep ? queue[head % PIECES_MAX].due_ns - nanoseconds(now()) : 0;
    struct timespec left = {0};

    if (left_ns > 0)
        left = (struct timespec){.tv_sec = left_ns / 1000000000, .tv_nsec = left_ns % 1000000000};
    if (ppoll(polled, socket_count, head < tail ? &left : NULL, NULL) == 0 && !may_sleep)
        sched_yield();
}

static void report_requests(void)
{
    char byte;

    if (read(STDIN_FILENO, &byte, 1) != 1)
        exit(0);
    printf("%ld\n", requests);
    fflush(stdout);
}

int main(int argc, char **argv)
{
    bool counts = argc == 4 && strcmp(argv[3], "count") == 0;
    bool may_sleep = counts || (argc == 4 && strcmp(argv[3], "sleep") == 0);

    if (argc != 3 && !may_sleep)
        errx(64, "usage: peers_delay_proxy PORT MICROSECONDS [sleep|count]");
    polled[0] = (struct pollfd){.fd = start_listening(), .events = POLLIN};
    polled[1] = (struct pollfd){.fd = counts ? STDIN_FILENO : -1, .events = POLLIN};
    for (;;) {
        await_work(may_sleep);
        if (polled[0].revents != 0)
            accept_client(atoi(argv[1]));
        if (polled[1].revents != 0)
            report_requests();
        for (nfds_t i = 2; i < socket_count && tail - head < PIECES_MAX; i++)
            if (polled[i].revents != 0)
                receive(i, atoi(argv[2]) * INT64_C(1000));
        deliver_due();
    }
}
