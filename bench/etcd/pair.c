/* SPDX-License-Identifier: MIT */
/*
 * The bare client sends the transaction of Go's mutex and a delete, on one connection. It encodes them once, and does
 * not decode the replies. The clients alternate in short rounds, and the results are medians.
 */
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "etcd.h"
#include "lib/server.h"
#include "stores/etcd/net/grpc.h"
#include "stores/etcd/protocol/txn.h"

#define ROUNDS 61
#define PAIRS 25
#define BARE_KEY "bare/694d7f3c1a2b3c04"

enum { GRANT_TTL = 1, GRANTED_ID = 2, DELETE_KEY = 1 };

static struct {
    hf__grpc  *grpc;
    hf__buffer lock, unlock, reply;
} bare;

static void bare_call(const char *method, const hf__buffer *request)
{
    hf__grpc_stream stream;

    hf__grpc_start(&stream, bare.grpc, method, NULL, true);
    hf__grpc_send(&stream, request);
    bench_must(hf__grpc_receive(&stream, &bare.reply, INT64_MAX) == HF__GRPC_OK ? HF_OK : HF_EREFUSED, NULL, method);
    hf__grpc_end(&stream);
}

static void bare_open(const etcd_server *server)
{
    char                 name[] = "127.0.0.1", port[12];
    hf__etcd_endpoint    endpoint = {.host = &(hf__host_port){name, port}, .stop_fd = -1, .deadline_us = INT64_MAX};
    const hf__etcd_range owner = {.prefix = "bare/", .limit = 1};
    hf__buffer           grant = {0};
    hf_error             err;

    snprintf(port, sizeof port, "%d", server->port);
    bench_must(hf__grpc_open(&bare.grpc, &endpoint, bench_now_us() + 10000000, &err), &err, "connect");
    hf__pb_add_int(&grant, GRANT_TTL, 900);
    bare_call("/etcdserverpb.Lease/LeaseGrant", &grant);
    hf__buffer_finish(&grant);
    hf__etcd_if_created(&bare.lock, BARE_KEY, 0);
    hf__etcd_put(&bare.lock, BARE_KEY, hf__pb_int((hf__bytes){bare.reply.bytes, bare.reply.len}, GRANTED_ID),
                 bare.lock.len);
    hf__etcd_get_range(&bare.lock, HF__THEN, &owner);
    hf__etcd_get(&bare.lock, HF__ELSE, BARE_KEY);
    hf__etcd_get_range(&bare.lock, HF__ELSE, &owner);
    hf__pb_add_bytes(&bare.unlock, DELETE_KEY, hf__bytes_of(BARE_KEY));
}

static double bare_rate(void)
{
    int64_t from_us = bench_now_us();

    for (int i = 0; i < PAIRS; i++) {
        bare_call("/etcdserverpb.KV/Txn", &bare.lock);
        bare_call("/etcdserverpb.KV/DeleteRange", &bare.unlock);
    }
    return PAIRS * 1e6 / (double)(bench_now_us() - from_us);
}

static double lock_rate(hf_lock *lock)
{
    int64_t  from_us = bench_now_us();
    hf_error err;

    for (int i = 0; i < PAIRS; i++) {
        bench_must(hf_acquire(lock, HF_FOREVER, NULL, &err), &err, "acquire");
        bench_must(hf_release(lock, &err), &err, "release");
    }
    return PAIRS * 1e6 / (double)(bench_now_us() - from_us);
}

static bool redirect(const void *fd)
{
    return dup2(*(const int *)fd, 0) == 0 && dup2(*(const int *)fd, 1) == 1;
}

/* The peer ends with this process. */
static FILE *go_open(const etcd_server *server, const char *path)
{
    const char *argv[] = {path, server->address, "go", "pairs", NULL};
    int         ends[2];

    bench_must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0 ? HF_OK : HF_EEXHAUSTED, NULL, "socket");
    server_spawn(&(server_process){.argv = argv, .folder = server->folder, .prepare = redirect, .arg = &ends[1]});
    close(ends[1]);
    return fdopen(ends[0], "r");
}

static double go_rate(FILE *go)
{
    double ns;

    dprintf(fileno(go), "%d\n", PAIRS);
    bench_must(fscanf(go, "%lf", &ns) == 1 ? HF_OK : HF_EUNREACHABLE, NULL, "the Go peer");
    return PAIRS * 1e9 / ns;
}

/* A row with a target is a ratio. */
static void print_median(const char *what, double *values, double target)
{
    double median = bench_quantile(values, ROUNDS, 0.5);
    char   text[32], wanted[32];

    snprintf(text, sizeof text, "%.*f", target > 0 ? 2 : 0, median);
    snprintf(wanted, sizeof wanted, ">= %.2f", target);
    bench_row(what, text, target > 0 ? wanted : NULL, median >= target);
}

void bench_etcd_pair(const bench_options *options, const etcd_server *server, const char *go_peer)
{
    double     ours[ROUNDS], bares[ROUNDS], gos[ROUNDS], to_bare[ROUNDS], to_go[ROUNDS];
    FILE      *go = go_peer != NULL ? go_open(server, go_peer) : NULL;
    hf_client *client = bench_open(options, NULL);
    hf_lock   *lock = bench_mutex(client, "ours", NULL);

    bare_open(server);
    for (int i = 0; i < ROUNDS; i++) {
        bares[i] = bare_rate();
        ours[i] = lock_rate(lock);
        gos[i] = go != NULL ? go_rate(go) : 1;
        to_bare[i] = ours[i] / bares[i];
        to_go[i] = ours[i] / gos[i];
    }
    print_median("holdfast, pairs/s", ours, 0);
    print_median("bare txn and delete, pairs/s", bares, 0);
    print_median("holdfast / bare", to_bare, 0.9);
    if (go != NULL) {
        print_median("Go's concurrency.Mutex, pairs/s", gos, 0);
        print_median("holdfast / Go", to_go, 1);
        fclose(go);
    }
    hf_free(lock);
    hf_close(client, 1000);
}
