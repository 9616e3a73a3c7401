/* SPDX-License-Identifier: MIT */
#include "zkserver.h"

#include <errno.h>
#include <ftw.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/server.h"

#define TICK_MS 200
#define SWEEP_MS 2000 /* how often an ensemble removes empty containers */
#define NEVER_MS 86400000
#define LOG_HEADER 16 /* bytes */
/* TLS needs netty-codec, which the manifest of Debian's zookeeper.jar omits. */
#define JARS                                                                                                           \
    "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar:/usr/share/java/slf4j-api.jar:"                    \
    "/usr/share/java/netty-codec.jar"

/* These save processor time: no optimising compiler, no verification of classes or of the data tree, and fewer threads
 * for a request to pass through. A benchmark replaces them with $HF_ZK_JIT. */
static const char frugal_options[] = "-XX:TieredStopAtLevel=1 -XX:-UsePerfData\n"
                                     "-XX:+IgnoreUnrecognizedVMOptions -XX:+UnlockDiagnosticVMOptions\n"
                                     "-XX:-BytecodeVerificationRemote -Dzookeeper.digest.enabled=false\n"
                                     "-Dzookeeper.nio.numWorkerThreads=0\n";

/* First removes the files that a killed test may have left. */
static bool configure(zk_server *server, const char *settings)
{
    char text[12000];

    remove_tree(server->dir);
    snprintf(text, sizeof text,
             "tickTime=%d\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\n"
             "minSessionTimeout=%d\nmaxSessionTimeout=120000\nadmin.enableServer=false\n4lw.commands.whitelist=*\n"
             "initLimit=100\nsyncLimit=10\nforceSync=no\n%s",
             server->tick_ms, server->dir, server->port, 2 * server->tick_ms, settings);
    return (mkdir(server->dir, 0700) == 0 || errno == EEXIST) && server_write_file(server->dir, "zoo.cfg", text) &&
           server_write_file(server->dir, "jvm.options", frugal_options);
}

static bool launch(zk_server *server)
{
    const char *jit = getenv("HF_ZK_JIT");
    char        config[4400], sweep[80], options[4400];
    const char *argv[] = {"java",
                          "-Xmx96m",
                          "-XX:+UseSerialGC",
                          jit != NULL ? jit : options,
                          "-Xshare:auto",
                          "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                          "-Dzookeeper.admin.enableServer=false",
                          "-Dzookeeper.forceSync=no",
                          sweep,
                          "-cp",
                          JARS,
                          "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                          config,
                          NULL};

    snprintf(config, sizeof config, "%s/zoo.cfg", server->dir);
    snprintf(options, sizeof options, "@%s/jvm.options", server->dir);
    snprintf(sweep, sizeof sweep, "-Dznode.container.checkIntervalMs=%d", server->sweep_ms);
    server->pid = server_spawn(&(server_process){.argv = argv, .folder = server->dir});
    return server->pid > 0;
}

bool zk_server_query(const zk_server *server, const char *word, char *answer, int size)
{
    struct pollfd p = {.fd = server_connect(server->port), .events = POLLIN};
    int           used = 0;

    answer[0] = '\0';
    if (p.fd < 0)
        return false;
    if (send(p.fd, word, strlen(word), MSG_NOSIGNAL) < 0) {
        close(p.fd);
        return false;
    }
    while (used + 1 < size && poll(&p, 1, 2000) == 1) {
        ssize_t got = read(p.fd, answer + used, (size_t)(size - 1 - used));
        if (got <= 0)
            break;
        used += (int)got;
    }
    answer[used] = '\0';
    close(p.fd);
    return used > 0;
}

long long zk_server_stat(const zk_server *server, const char *key)
{
    static char answer[65536];
    size_t      len = strlen(key);

    if (!zk_server_query(server, "mntr", answer, sizeof answer))
        return -1;
    for (const char *line = answer; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (strncmp(line, key, len) == 0 && line[len] == '\t')
            return strtoll(line + len, NULL, 10);
        if (*line == '\0')
            break;
    }
    return -1;
}

/* `srvr` reports a mode only while the server is serving. */
static bool is_ready(void *server)
{
    char reply[2048];

    return zk_server_query(server, "srvr", reply, sizeof reply) && strstr(reply, "Mode:") != NULL;
}

static bool await(zk_server *server)
{
    if (server_await(&server->pid, is_ready, server))
        return true;
    fprintf(stderr, "the ZooKeeper server did not start:\n");
    server_print_log(server->dir);
    return false;
}

static void prepare(zk_server *server, const char *dir, int tick_ms, int sweep_ms)
{
    memset(server, 0, sizeof *server);
    snprintf(server->dir, sizeof server->dir, "%s", dir);
    server->port = server_port();
    server->tick_ms = tick_ms > 0 ? tick_ms : TICK_MS;
    server->sweep_ms = sweep_ms;
}

bool zk_server_start(zk_server *server, const char *dir, int tick_ms)
{
    prepare(server, dir, tick_ms, NEVER_MS);
    return configure(server, "") && launch(server) && await(server);
}

bool zk_server_start_with(zk_server *server, const char *dir, const char *settings)
{
    prepare(server, dir, 0, NEVER_MS);
    return configure(server, settings) && launch(server) && await(server);
}

bool zk_ensemble_start(zk_server servers[ZK_ENSEMBLE_SIZE], const char *dir, int tick_ms, const char *settings)
{
    char peers[600], path[4200], id[8];
    bool up = true;

    snprintf(peers, sizeof peers, "%s", settings);
    mkdir(dir, 0700);
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++) {
        snprintf(path, sizeof path, "%s/%d", dir, i + 1);
        prepare(&servers[i], path, tick_ms, SWEEP_MS);
        snprintf(peers + strlen(peers), sizeof peers - strlen(peers), "server.%d=127.0.0.1:%d:%d\n", i + 1,
                 server_port(), server_port());
    }
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++) {
        snprintf(id, sizeof id, "%d\n", i + 1);
        up =
            up && configure(&servers[i], peers) && server_write_file(servers[i].dir, "myid", id) && launch(&servers[i]);
    }
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++)
        up = up && await(&servers[i]);
    return up;
}

/* A server that was killed just after it created a log file does not start until that file is removed. The file
 * holds no acknowledged write. */
static int remove_truncated_log(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    if (type == FTW_F && st->st_size < LOG_HEADER && strncmp(path + ftw->base, "log.", 4) == 0)
        return remove(path);
    return 0;
}

bool zk_server_restart(zk_server *server)
{
    nftw(server->dir, remove_truncated_log, 16, FTW_PHYS);
    return launch(server) && await(server);
}

bool zk_server_restart_empty(zk_server *server)
{
    char data[4400];

    snprintf(data, sizeof data, "%s/version-2", server->dir);
    remove_tree(data);
    return launch(server) && await(server);
}

void zk_server_kill(zk_server *server)
{
    server_kill(&server->pid);
}

void zk_server_stop(zk_server *server)
{
    zk_server_kill(server);
    remove_tree(server->dir);
}

void zk_server_freeze(const zk_server *server)
{
    if (server->pid > 0)
        kill(server->pid, SIGSTOP);
}

void zk_server_thaw(const zk_server *server)
{
    if (server->pid > 0)
        kill(server->pid, SIGCONT);
}
