/* SPDX-License-Identifier: MIT */

/*
 * Serves hf_process_metrics() to Prometheus with plain sockets, while the main thread works under a lock.
 *
 *      metrics [STORE-URL [PORT]]
 *
 * It listens on 127.0.0.1, by default on a free port, and prints its address. A program that has an HTTP server
 * needs only respond().
 */
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "example.h"

#define TIMEOUT_S 5 /* for one peer, so that a silent one cannot block the next for ever */

struct server {
    hf_client *client;
    int        listener;
};

static void respond(int peer, hf_client *client)
{
    static char text[128 * 1024];
    int64_t     length = hf_process_metrics(&client, 1, text, sizeof text);

    if (length < 0 || length >= (int64_t)sizeof text) {
        dprintf(peer, "HTTP/1.0 500 Internal Server Error\r\n\r\n");
        return;
    }
    dprintf(peer,
            "HTTP/1.0 200 OK\r\n"
            "Content-Type: application/openmetrics-text; version=1.0.0; charset=utf-8\r\n"
            "Content-Length: %" PRId64 "\r\n\r\n%s",
            length, text);
}

static void handle(int peer, hf_client *client)
{
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    time_t         deadline = time(NULL) + TIMEOUT_S;
    char           request[8192] = "", path[16];

    setsockopt(peer, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(peer, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    for (size_t length = 0; strstr(request, "\r\n\r\n") == NULL;) {
        ssize_t more = read(peer, request + length, sizeof request - 1 - length);
        if (more <= 0 || time(NULL) > deadline)
            return;
        length += (size_t)more;
    }
    if (sscanf(request, "GET %15[^ ?]", path) == 1 && strcmp(path, "/metrics") == 0)
        respond(peer, client);
    else
        dprintf(peer, "HTTP/1.0 404 Not Found\r\n\r\nTry GET /metrics\n");
}

static void *serve(void *arg)
{
    const struct server *server = arg;

    for (;;) {
        int peer = accept(server->listener, NULL, NULL);
        if (peer < 0) {
            perror("accept");
            sleep(1);
            continue;
        }
        handle(peer, server->client);
        close(peer);
    }
    return NULL;
}

static int listen_on(const char *port_text)
{
    char              *end;
    unsigned long      port = strtoul(port_text, &end, 10);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    socklen_t          size = sizeof address;
    int                fd = socket(AF_INET, SOCK_STREAM, 0);

    if (*end != '\0' || port > UINT16_MAX) {
        fprintf(stderr, "usage: metrics [STORE-URL [PORT]]\n");
        exit(1);
    }
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 || listen(fd, 16) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        perror("cannot listen");
        exit(1);
    }
    printf("http://127.0.0.1:%d/metrics\n", ntohs(address.sin_port));
    fflush(stdout);
    return fd;
}

int main(int argc, char *argv[])
{
    const struct timespec moment = {.tv_nsec = 100000000};
    struct server         server = {.client = example_open(argc, argv)};
    pthread_t             thread;
    hf_lock              *lock;
    hf_error              err;

    signal(SIGPIPE, SIG_IGN);
    server.listener = listen_on(argc > 2 ? argv[2] : "0");
    EXPECT(pthread_create(&thread, NULL, serve, &server) == 0);
    CHECK(hf_mutex(&lock, server.client, "example/metrics", NULL, &err));
    for (;;) {
        int status = hf_acquire(lock, 1000, NULL, &err);
        if (status == HF_OK) {
            nanosleep(&moment, NULL); /* the work */
            status = hf_release(lock, &err);
        }
        if (status != HF_OK)
            fprintf(stderr, "%s\n", err.text);
        nanosleep(&moment, NULL);
    }
}
