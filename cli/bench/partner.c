/* SPDX-License-Identifier: MIT */
/*
 * The partner process. The main process sends it a role over a socket, and the partner replies when it is done. End of
 * file on the socket ends the partner. Only the main process handles signals, and it notifies the partner through the
 * shared page.
 */
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/bench.h"
#include "common/secret.h"

/* Thread of the partner: stops the current scenario if the main process dies. */
static void *watch_parent(void *arg)
{
    struct bench *bench = arg;

    while (getppid() == bench->partner && !atomic_load(&bench->page->stop))
        bench_sleep_ns(50000000);
    atomic_store(&bench->page->stop, true);
    return NULL;
}

/* The partner is a fork, so it has each role at the same address. */
static _Noreturn void partner_run(struct bench *bench, const char *url, int64_t timeout_ms)
{
    pthread_t   watcher;
    bench_role *role;
    hf_error    err;

    while (recv(bench->channel, &role, sizeof(role), 0) == sizeof(role)) {
        if (bench->client == NULL) {
            if (pthread_create(&watcher, NULL, watch_parent, bench) == 0)
                pthread_detach(watcher);
            if (hf_open(&bench->client, url,
                        HF_CLIENT_OPTIONS(.watchdog_ms = bench_watchdog_ms(bench), .server_timeout_ms = timeout_ms),
                        &err) != HF_OK)
                bench_fail(bench, &err);
            secret_wipe_environment();
        }
        if (bench->client != NULL)
            role(bench);
        if (send(bench->channel, "", 1, MSG_NOSIGNAL) != 1)
            break;
    }
    hf_close(bench->client, BENCH_WAIT_MS);
    _exit(0);
}

bool bench_partner_start(struct bench *bench, const char *url, int64_t timeout_ms)
{
    static const int ours[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
    pid_t            parent = getpid();
    int              ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    bench->partner = fork();
    if (bench->partner == 0) {
        for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
            signal(ours[i], SIG_IGN);
        close(ends[0]);
        bench->partner = parent;
        bench->channel = ends[1];
        bench->side = 1;
        partner_run(bench, url, timeout_ms);
    }
    close(ends[1]);
    bench->channel = ends[0];
    return bench->partner > 0;
}

/* The partner's calls all have timeouts. If it still hangs, it is killed, and its short leases expire. */
void bench_partner_end(struct bench *bench)
{
    int64_t end = bench_now_ns() + BENCH_PATIENCE_NS;

    close(bench->channel);
    while (waitpid(bench->partner, NULL, WNOHANG) == 0) {
        if (bench_now_ns() > end)
            kill(bench->partner, SIGKILL);
        bench_sleep_ns(1000000);
    }
}

bool bench_partner_ask(struct bench *bench, bench_role *role)
{
    hf_error err = {.status = HF_EEXHAUSTED, .text = "the second benchmark process exited unexpectedly"};

    if (send(bench->channel, &role, sizeof(role), MSG_NOSIGNAL) == sizeof(role))
        return true;
    return bench_fail(bench, &err);
}

bool bench_partner_await(struct bench *bench)
{
    hf_error err = {.status = HF_EEXHAUSTED, .text = "the second benchmark process exited unexpectedly"};
    char     end;

    atomic_store(&bench->page->over, true);
    if (recv(bench->channel, &end, 1, 0) != 1)
        return bench_fail(bench, &err);
    return !atomic_load(&bench->page->failed) && !atomic_load(&bench->page->stop);
}

bool bench_lacks_partner(const struct bench *bench, struct bench_row *row)
{
    if (bench->in_process) {
        row->unsupported = true;
        snprintf(row->remark, sizeof(row->remark), "memory: cannot be shared with a second process");
    }
    return bench->in_process;
}
