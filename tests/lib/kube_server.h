/* SPDX-License-Identifier: MIT */
/*
 * A private kube-apiserver over a private etcd, on loopback ports. Both die with the thread that started them. The
 * program is $HF_KUBE_APISERVER, which scripts/tools/kube-apiserver fetches, or else the one on $PATH.
 *
 * A start costs seconds of processor. So the tests of a run share one server, and each has a namespace.
 */
#ifndef HF_TESTS_KUBE_SERVER_H
#define HF_TESTS_KUBE_SERVER_H

#include "lib/etcd_server.h"

/*
 * The folder has the file "port", the administrator's "token", and the folder "certificates" of certs.h. The server's
 * certificate is "good". It accepts client certificates that "ca" has signed.
 */
typedef struct kube_server {
    pid_t       pid; /* 0 if another process has started the server */
    int         port;
    char        folder[PATH_MAX];
    etcd_server etcd;
} kube_server;

/* The functions that return bool print the reason of a failure. */
bool kube_start(kube_server *server, const char *parent, bool durable);
void kube_end(kube_server *server);

/* Uses the server whose folder is $HF_KUBE_SERVER. Without that variable, it starts one and sets the variable. */
bool kube_share(kube_server *server, const char *parent);

/* The steps of a restart, after server_kill(&server->pid). */
void kube_launch(kube_server *server);
bool kube_await(kube_server *server);

#define KUBE_URL_SIZE (2 * PATH_MAX + 200)

/* Creates a namespace, and writes the administrator's URL for it, which has a query. It also sets $KUBECONFIG to a file
 * for that namespace, so that `kubernetes:` means the same. */
bool kube_new_namespace(const kube_server *server, char url[KUBE_URL_SIZE]);

#endif
