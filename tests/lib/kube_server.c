/* SPDX-License-Identifier: MIT */
#include "lib/kube_server.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/certs.h"
#include "lib/server.h"

#define CURL                                                                                                           \
    "curl -q -sSf -m 30 --noproxy '*' --cacert certificates/ca.pem -H \"Authorization: Bearer $(cat token)\" "         \
    "-o /dev/null https://127.0.0.1:$(cat port)"

/* Runs shell commands in the server's folder. */
__attribute__((format(printf, 2, 3))) static bool shell(const kube_server *server, const char *format, ...)
{
    char    line[2 * PATH_MAX];
    int     used = snprintf(line, sizeof line, "set -e; cd '%s'; ", server->folder);
    va_list args;

    va_start(args, format);
    vsnprintf(line + used, sizeof line - (size_t)used, format, args);
    va_end(args);
    return system(line) == 0;
}

/* Linux shares the processors between sessions, and the server works for all tests. */
static bool enter(const void *folder)
{
    return chdir(folder) == 0 && setsid() >= 0;
}

void kube_launch(kube_server *server)
{
    const char *program = getenv("HF_KUBE_APISERVER");
    char        etcd[64], port[32];
    const char *argv[] = {"env",
                          "GOGC=400", /* less processor, more memory */
                          program != NULL ? program : "kube-apiserver",
                          etcd,
                          port,
                          "--bind-address=127.0.0.1",
                          "--advertise-address=127.0.0.1",
                          "--endpoint-reconciler-type=none",
                          "--service-cluster-ip-range=10.0.0.0/24",
                          "--tls-cert-file=certificates/good.pem",
                          "--tls-private-key-file=certificates/good.key",
                          "--client-ca-file=certificates/ca.pem",
                          "--token-auth-file=tokens.csv",
                          "--authorization-mode=RBAC",
                          "--service-account-key-file=accounts.key",
                          "--service-account-signing-key-file=accounts.key",
                          "--service-account-issuer=https://127.0.0.1",
                          "--profiling=false",
                          NULL};

    snprintf(etcd, sizeof etcd, "--etcd-servers=http://%s", server->etcd.address);
    snprintf(port, sizeof port, "--secure-port=%d", server->port);
    server->pid = server_spawn(
        &(server_process){.argv = argv, .folder = server->folder, .prepare = enter, .arg = server->folder});
}

static bool is_ready(void *server)
{
    usleep(250000); /* each try starts programs */
    return shell(server, CURL "/readyz 2>/dev/null");
}

bool kube_await(kube_server *server)
{
    if (server_await(&server->pid, is_ready, server))
        return true;
    fprintf(stderr, "kube-apiserver did not start; scripts/tools/kube-apiserver fetches it:\n");
    server_print_log(server->folder);
    return false;
}

bool kube_start(kube_server *server, const char *parent, bool durable)
{
    char path[PATH_MAX];

    *server = (kube_server){.port = server_port()};
    snprintf(path, sizeof path, "%s/kube-XXXXXX", parent);
    if (mkdtemp(path) == NULL || realpath(path, server->folder) == NULL) {
        perror("cannot create a folder for kube-apiserver");
        return false;
    }
    certs_create(server->folder);
    if (!shell(server, "openssl ecparam -name prime256v1 -genkey -noout -out accounts.key") ||
        !shell(server,
               "echo %d >port; openssl rand -hex 16 >token; echo $(cat token),admin,1,system:masters >tokens.csv",
               server->port) ||
        !etcd_start(&server->etcd, server->folder, &(etcd_setup){.durable = durable}))
        return false;
    for (int i = 0; i < 2; i++) /* so that a watch from the version 1 is too old */
        etcdctl(&server->etcd, "put padding %d", i);
    kube_launch(server);
    return kube_await(server);
}

void kube_end(kube_server *server)
{
    server_kill(&server->pid);
    if (server->etcd.port == 0)
        return;
    etcd_end(&server->etcd);
    remove_tree(server->folder);
}

bool kube_share(kube_server *server, const char *parent)
{
    const char *folder = getenv("HF_KUBE_SERVER");
    char        path[PATH_MAX];
    FILE       *file;

    if (folder == NULL)
        return kube_start(server, parent, false) && setenv("HF_KUBE_SERVER", server->folder, 1) == 0;
    *server = (kube_server){0};
    snprintf(server->folder, sizeof server->folder, "%s", folder);
    snprintf(path, sizeof path, "%s/port", folder);
    if ((file = fopen(path, "re")) == NULL || fscanf(file, "%d", &server->port) != 1)
        perror("$HF_KUBE_SERVER is not the folder of a server");
    if (file != NULL)
        fclose(file);
    return server->port != 0;
}

bool kube_new_namespace(const kube_server *server, char url[KUBE_URL_SIZE])
{
    char            name[40], config[PATH_MAX + 64], text[400];
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    snprintf(name, sizeof name, "t%d-%lx", (int)getpid(), (unsigned long)now.tv_nsec);
    snprintf(url, KUBE_URL_SIZE, "kubernetes://127.0.0.1:%d/%s?ca=%s/certificates/ca.pem&token-file=%s/token",
             server->port, name, server->folder, server->folder);
    snprintf(text, sizeof text,
             "current-context: test\n"
             "contexts: [{name: test, context: {cluster: test, user: test, namespace: %s}}]\n"
             "clusters: [{name: test, cluster: {server: 'https://127.0.0.1:%d', "
             "certificate-authority: certificates/ca.pem}}]\n"
             "users: [{name: test, user: {tokenFile: token}}]\n",
             name, server->port);
    snprintf(config, sizeof config, "%s/%s", server->folder, name);
    return server_write_file(server->folder, name, text) && setenv("KUBECONFIG", config, 1) == 0 &&
           shell(server,
                 CURL "/api/v1/namespaces -H 'Content-Type: application/json' -d '{\"metadata\":{\"name\":\"%s\"}}'",
                 name);
}
