/* SPDX-License-Identifier: MIT */
/* Runs a command beside private servers. The servers end with this program, however it ends. */
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/dbserver.h"
#include "lib/etcd_server.h"
#include "lib/kube_server.h"
#include "lib/pgbouncer.h"
#include "lib/program.h"
#include "lib/server.h"
#include "lib/zkserver.h"
#ifdef HF_TEST_REDIS
#include "lib/redis_cluster.h"
#include "lib/redis_sentinels.h"
#include "lib/redis_set.h"
#endif

#define PLACEHOLDER "@URL@"
#define ARGUMENT_OPTION "--argument="
#define MAX_SERVER_ARGUMENTS 8

static const char usage[] = "usage: with_store STORE [OPTION...] COMMAND [ARGUMENT...]\n"
                            "\n"
                            "Starts the servers of STORE, runs the command, and exits as the command does.\n"
                            "In each argument, " PLACEHOLDER " becomes the store's URL.\n"
                            "\n"
                            "  redis, zookeeper, etcd, mysql, postgresql   one server\n"
                            "  pgbouncer        PostgreSQL behind PgBouncer in transaction mode\n"
                            "  redis-sentinel   a master, two replicas and three Sentinels\n"
                            "  redis-cluster    three masters with one replica each\n"
                            "  redlock          five independent servers\n"
                            "  kubernetes       a new namespace, on the server of an outer with_store if there is one\n"
                            "  --durable        the servers sync each write to the disk\n"
                            "  --argument=TEXT  one more argument for the server of mysql or postgresql\n";

static char **command;
static bool   durable;
static pid_t  command_pid;

static void forward_signal(int number)
{
    kill(command_pid, number);
}

/* `address` and `path` follow `scheme` in the URL. */
static int run(const char *scheme, const char *address, const char *path)
{
    for (char **arg = command; *arg != NULL; arg++) {
        const char *text = *arg, *at = strstr(text, PLACEHOLDER);
        if (at != NULL &&
            asprintf(arg, "%.*s%s%s%s%s", (int)(at - text), text, scheme, address, path, at + strlen(PLACEHOLDER)) < 0)
            return 2;
    }
    command_pid = program_start(command);
    signal(SIGTERM, forward_signal);
    signal(SIGINT, forward_signal);
    int code = program_wait(command_pid);
    if (code > 128)
        fprintf(stderr, "with_store: the signal %d has ended %s\n", code - 128, command[0]);
    return code;
}

static int with_database(const char *kind)
{
    dbserver server;
    int      code = dbserver_start(&server, kind, durable) ? run("", server.url, "") : 2;

    dbserver_end(&server);
    return code;
}

static int with_mysql(void)
{
    return with_database("mysql");
}

static int with_postgresql(void)
{
    return with_database("postgresql");
}

static int with_pgbouncer(void)
{
    dbserver server;
    char     address[32];
    int      port = 0, code;
    pid_t    pooler = 0;

    if (dbserver_start(&server, "postgresql", durable))
        pooler = pgbouncer_start(&server, PGBOUNCER_DEFAULT_SESSIONS, &port);
    snprintf(address, sizeof address, "127.0.0.1:%d", port);
    code = pooler > 0 ? run("postgresql://app@", address, "/postgres") : 2;
    server_kill(&pooler);
    dbserver_end(&server);
    return code;
}

static int with_zookeeper(void)
{
    zk_server server;
    char      name[] = "zookeeper-XXXXXX", folder[PATH_MAX], address[32];

    if (mkdtemp(name) == NULL || realpath(name, folder) == NULL) {
        perror("cannot create a folder for the server");
        return 2;
    }
    bool started = zk_server_start_with(&server, folder, durable ? "forceSync=yes\n" : "");
    snprintf(address, sizeof address, "127.0.0.1:%d", server.port);
    int code = started ? run("zookeeper://", address, "/command") : 2;
    zk_server_stop(&server);
    return code;
}

/* Scripts reach etcd through its JSON gateway. */
static int with_etcd(void)
{
    etcd_server server;
    etcd_setup  setup = {.settings = "enable-grpc-gateway: true\n", .durable = durable};
    bool        started = etcd_start(&server, ".", &setup);
    int         code = started ? run("etcd://", server.address, "/command") : 2;

    etcd_end(&server);
    return code;
}

static int with_kubernetes(void)
{
    kube_server server;
    char        url[KUBE_URL_SIZE];
    int         code = kube_share(&server, ".") && kube_new_namespace(&server, url) ? run("", url, "") : 2;

    kube_end(&server);
    return code;
}

#ifdef HF_TEST_REDIS
/* No server fails here, so the failure detectors must not mistake a busy machine for a failure. */
#define FAILURE_TIMEOUT_MS 5000

static const char *const *redis_arguments(void)
{
    static const char *const sync_always[] = {"--appendonly", "yes", "--appendfsync", "always", NULL};

    return durable ? sync_always : NULL;
}

static int with_store(void)
{
    redis_server *server = redis_start(&(redis_setup){.args = redis_arguments()});
    int           code = run("", redis_url(server), "");

    redis_end(server);
    return code;
}

static int with_sentinels(void)
{
    redis_sentinels_setup setup = {.args = redis_arguments(), .down_after_ms = FAILURE_TIMEOUT_MS};
    redis_sentinels      *servers = redis_sentinels_start(&setup);
    int                   code = run("redis-sentinel://", redis_sentinels_hosts(servers), "/" REDIS_SENTINELS_NAME);

    redis_sentinels_end(servers);
    return code;
}

static int with_cluster(void)
{
    redis_cluster_setup setup = {.args = redis_arguments(), .node_timeout_ms = FAILURE_TIMEOUT_MS};
    redis_cluster      *servers = redis_cluster_start(&setup);
    int                 code = run("redis-cluster://", redis_cluster_hosts(servers), "");

    redis_cluster_end(servers);
    return code;
}

static int with_redlock(void)
{
    redis_set *servers = redis_set_start(&(redis_set_setup){.args = redis_arguments()});
    int        code = run("redlock://", redis_set_hosts(servers), "");

    redis_set_end(servers);
    return code;
}
#endif

static const struct {
    const char *name;
    int (*run)(void);
} stores[] = {
    {"mysql", with_mysql},     {"postgresql", with_postgresql},    {"zookeeper", with_zookeeper},
    {"etcd", with_etcd},       {"kubernetes", with_kubernetes},    {"pgbouncer", with_pgbouncer},
#ifdef HF_TEST_REDIS
    {"redis", with_store},     {"redis-sentinel", with_sentinels}, {"redis-cluster", with_cluster},
    {"redlock", with_redlock},
#endif
};

/* Returns the words after the options. */
static char **parse_options(char **words)
{
    static const char *arguments[MAX_SERVER_ARGUMENTS + 1];

    dbserver_extra_args = arguments;
    for (int count = 0; *words != NULL; words++) {
        if (strcmp(*words, "--durable") == 0)
            durable = true;
        else if (strncmp(*words, ARGUMENT_OPTION, strlen(ARGUMENT_OPTION)) == 0 && count < MAX_SERVER_ARGUMENTS)
            arguments[count++] = *words + strlen(ARGUMENT_OPTION);
        else
            break;
    }
    return words;
}

int main(int argc, char **argv)
{
    command = parse_options(argv + (argc > 1 ? 2 : argc));
    for (size_t i = 0; *command != NULL && i < sizeof stores / sizeof stores[0]; i++)
        if (strcmp(argv[1], stores[i].name) == 0)
            return stores[i].run();
    fputs(usage, stderr);
    return 2;
}
