/* SPDX-License-Identifier: MIT */
#include "lib/etcd_server.h"

#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/server.h"

#define SINGLE_ELECTION_MS 100 /* a single server waits this long at its start */
#define CLUSTER_ELECTION_MS 500
#define HTTP_TIMEOUT_MS 10000

static char output[65536]; /* of the last etcdctl() */

static bool reserve(etcd_server *server, const char *parent, const etcd_setup *setup)
{
    char path[PATH_MAX], peer[24];

    *server = (etcd_server){.port = server_port(), .peer_port = server_port(), .metrics_port = server_port()};
    snprintf(server->address, sizeof server->address, "127.0.0.1:%d", server->port);
    snprintf(peer, sizeof peer, "127.0.0.1:%d", server->peer_port);
    if (setup->peer_proxies)
        server->peer_proxy = proxy_start(peer);
    snprintf(path, sizeof path, "%s/etcd-XXXXXX", parent);
    if (mkdtemp(path) != NULL && realpath(path, server->folder) != NULL)
        return true;
    perror("cannot create a folder for etcd");
    return false;
}

static int advertised_port(const etcd_server *server)
{
    return server->peer_proxy != NULL ? proxy_port(server->peer_proxy) : server->peer_port;
}

/* With a configuration file, etcd ignores its environment variables, and version 3.4 has no JSON gateway. */
static bool write_config(const etcd_server *server, const char *members, int election_ms, const etcd_setup *setup)
{
    const char *scheme = setup->tls ? "https" : "http";
    char        text[4 * PATH_MAX];

    snprintf(text, sizeof text,
             "name: m%d\ndata-dir: '%s/data'\nlogger: zap\nlog-level: warn\nlog-outputs: [stderr]\n"
             "listen-client-urls: %s://%s\nadvertise-client-urls: %s://%s\n"
             "listen-peer-urls: http://127.0.0.1:%d\ninitial-advertise-peer-urls: http://127.0.0.1:%d\n"
             "listen-metrics-urls: http://127.0.0.1:%d\ninitial-cluster: %s\n"
             "election-timeout: %d\nheartbeat-interval: %d\nunsafe-no-fsync: %s\nbcrypt-cost: 4\n%s",
             server->port, server->folder, scheme, server->address, scheme, server->address, server->peer_port,
             advertised_port(server), server->metrics_port, members, election_ms, election_ms / 5,
             setup->durable ? "false" : "true", setup->settings != NULL ? setup->settings : "");
    return server_write_file(server->folder, "etcd.yaml", text);
}

bool etcd_configure(etcd_server *servers, int count, const char *parent, const etcd_setup *setup)
{
    int  election_ms = count == 1 ? SINGLE_ELECTION_MS : CLUSTER_ELECTION_MS;
    char members[200] = "";

    for (int i = 0; i < count; i++) {
        if (!reserve(&servers[i], parent, setup))
            return false;
        snprintf(members + strlen(members), sizeof members - strlen(members), "%sm%d=http://127.0.0.1:%d",
                 i > 0 ? "," : "", servers[i].port, advertised_port(&servers[i]));
    }
    for (int i = 0; i < count; i++)
        if (!write_config(&servers[i], members, setup->election_ms > 0 ? setup->election_ms : election_ms, setup))
            return false;
    return true;
}

void etcd_launch(etcd_server *server)
{
    char        config[PATH_MAX + 16];
    /* Older versions refuse to start on ARM without this variable. */
    const char *argv[] = {"env", "ETCD_UNSUPPORTED_ARCH=arm64", "etcd", "--config-file", config, NULL};

    snprintf(config, sizeof config, "%s/etcd.yaml", server->folder);
    server->pid = server_spawn(&(server_process){.argv = argv, .folder = server->folder});
}

/* Returns the response, valid until the next call. It is empty if the server does not answer. */
static const char *http_get(const etcd_server *server, const char *path)
{
    static char   response[1 << 20];
    struct pollfd p = {.fd = server_connect(server->metrics_port), .events = POLLIN};
    size_t        used = 0;
    ssize_t       got;

    if (p.fd < 0)
        return "";
    send(p.fd, response, (size_t)sprintf(response, "GET %s HTTP/1.0\r\n\r\n", path), MSG_NOSIGNAL);
    while (poll(&p, 1, HTTP_TIMEOUT_MS) == 1 && (got = read(p.fd, response + used, sizeof response - 1 - used)) > 0)
        used += (size_t)got;
    response[used] = '\0';
    close(p.fd);
    return response;
}

static bool is_healthy(void *server)
{
    return strstr(http_get(server, "/health"), "\"health\":\"true\"") != NULL;
}

bool etcd_await(etcd_server *server)
{
    if (server_await(&server->pid, is_healthy, server))
        return true;
    fprintf(stderr, "the etcd server did not start:\n");
    server_print_log(server->folder);
    return false;
}

static bool start_all(etcd_server *servers, int count, const char *parent, const etcd_setup *setup)
{
    bool up = etcd_configure(servers, count, parent, setup);

    for (int i = 0; up && i < count; i++)
        etcd_launch(&servers[i]);
    for (int i = 0; up && i < count; i++)
        up = etcd_await(&servers[i]);
    return up;
}

bool etcd_start(etcd_server *server, const char *parent, const etcd_setup *setup)
{
    return start_all(server, 1, parent, setup);
}

bool etcd_cluster_start(etcd_server servers[ETCD_CLUSTER_SIZE], const char *parent, const etcd_setup *setup)
{
    return start_all(servers, ETCD_CLUSTER_SIZE, parent, setup);
}

void etcd_signal(const etcd_server *server, int number)
{
    siginfo_t info;

    if (server->pid > 0 && kill(server->pid, number) == 0 && number == SIGSTOP)
        waitid(P_PID, (id_t)server->pid, &info, WSTOPPED | WEXITED | WNOWAIT);
}

void etcd_end(etcd_server *server)
{
    server_kill(&server->pid);
    proxy_end(server->peer_proxy);
    server->peer_proxy = NULL;
    remove_tree(server->folder);
}

double etcd_metric(const etcd_server *server, const char *prefix)
{
    const char *text = http_get(server, "/metrics");
    double      sum = 0;

    for (const char *at = text; (at = strstr(at, prefix)) != NULL; at++)
        if (at > text && at[-1] == '\n')
            sum += strtod(at + strcspn(at, " "), NULL);
    return text[0] != '\0' ? sum : -1;
}

bool etcd_leads(const etcd_server *server)
{
    return etcd_metric(server, "etcd_server_is_leader") > 0;
}

long etcd_requests(const etcd_server *server, const char *method)
{
    char prefix[100];

    snprintf(prefix, sizeof prefix, "grpc_server_msg_received_total{grpc_method=\"%s", method);
    return (long)etcd_metric(server, prefix);
}

bool etcd_has_stale_leader_defect(const etcd_server *server)
{
    const char *label = strstr(http_get(server, "/metrics"), "{server_version=");
    int         minor, patch;

    return label != NULL && sscanf(label, "{server_version=\"3.%d.%d", &minor, &patch) == 2 &&
           ((minor == 4 && patch < 31) || (minor == 5 && patch < 13));
}

const char *etcdctl(const etcd_server *server, const char *format, ...)
{

    char command[4 * PATH_MAX];
    int  used =
        sprintf(command, "env -i PATH=\"$PATH\" etcdctl 2>&1 --dial-timeout=20s --command-timeout=20s --endpoints=%s ",
                server->address);
    va_list args;
    FILE   *pipe;

    va_start(args, format);
    vsnprintf(command + used, sizeof command - (size_t)used, format, args);
    va_end(args);
    if ((pipe = popen(command, "re")) == NULL)
        return NULL;
    output[fread(output, 1, sizeof output - 1, pipe)] = '\0';
    return pclose(pipe) == 0 ? output : NULL;
}

bool etcd_compact(const etcd_server *server, const char *options)
{
    double revision = etcd_metric(server, "etcd_debugging_mvcc_current_revision");

    return revision > 0 && etcdctl(server, "%s compact --physical %.0f", options, revision) != NULL;
}

bool etcd_fill(const etcd_server *server, const char *options)
{
    static char ballast[1000000];

    memset(ballast, 'x', sizeof ballast - 1);
    server_write_file(server->folder, "ballast", ballast);
    for (int i = 0; i < 100 && etcdctl(server, "%s put ballast <'%s/ballast'", options, server->folder) != NULL; i++)
        continue;
    return strstr(output, "space exceeded") != NULL;
}

bool etcd_free_space(const etcd_server *server, const char *options)
{
    return etcdctl(server, "%s del ballast", options) != NULL &&
           (etcd_compact(server, options) || strstr(output, "has been compacted") != NULL) &&
           etcdctl(server, "%s defrag --cluster", options) != NULL &&
           etcdctl(server, "%s alarm disarm", options) != NULL;
}

/* An election may fail a command after it has taken effect. */
static bool administer(const etcd_server *server, const char *options, const char *command, const char *argument)
{
    for (int tries = 0; tries < 5; tries++)
        if (etcdctl(server, "%s %s %s", options, command, argument) != NULL || strstr(output, "already exists") != NULL)
            return true;
    fprintf(stderr, "etcdctl %s: %s\n", command, output);
    return false;
}

bool etcd_enable_auth(const etcd_server *server, const char *options, const char *user, const char *prefix)
{
    char login[100], membership[100];

    snprintf(login, sizeof login, "%s:secret", user);
    snprintf(membership, sizeof membership, "%s locks", user);
    return administer(server, options, "user add", "root:root") && administer(server, options, "user add", login) &&
           administer(server, options, "role add", "locks") &&
           administer(server, options, "role grant-permission --prefix locks readwrite", prefix) &&
           administer(server, options, "user grant-role", membership) && administer(server, options, "auth", "enable");
}

bool etcd_set_password(const etcd_server *server, const char *user, const char *password)
{
    return etcdctl(server, "--user=root:root user passwd --interactive=false %s <<END\n%s\nEND", user, password) !=
           NULL;
}
