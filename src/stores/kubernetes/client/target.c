/* SPDX-License-Identifier: MIT */
/* See target.h. */
#include "stores/kubernetes/client/target.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/system.h"
#include "base/url/password.h"
#include "base/url/tls_config.h"
#include "stores/kubernetes/client/document.h"
#include "stores/kubernetes/client/kubeconfig.h"

#define POD_ACCOUNT "/var/run/secrets/kubernetes.io/serviceaccount"
#define NAMESPACE_MAX 63

typedef struct settings {
    char          *kubeconfig, *context, *account, *token_file;
    hf__tls_config tls;
} settings;

static const hf__url_option options[] = {
    {"kubeconfig", HF__AS_TEXT(settings, kubeconfig)},
    {"context", HF__AS_TEXT(settings, context)},
    {"service-account", HF__AS_TEXT(settings, account)},
    {"token-file password-file", HF__AS_TEXT(settings, token_file)},
    {"namespace", HF__REFUSED("belongs in the path: write kubernetes:NAMESPACE")},
    {"token password user", HF__REFUSED("is not taken; put a bearer token into a file, and name that by token-file=")},
    {NULL},
};

/* NULL if the variable is empty. */
static const char *variable(const char *name)
{
    const char *value = hf__os_trusted_env(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

static bool set_server(hf__kube_target *t, json_t *server)
{
    return json_object_set_new(hf__json_get(t->context, "cluster"), "server", server) == 0;
}

static int from_url(hf__kube_target *t, const hf_url *url, const settings *s, hf_error *err)
{
    snprintf(t->source, sizeof t->source, "the store URL");
    if (!set_server(t, json_sprintf("%s://%s", s->tls.asked == HF__TLS_NO ? "http" : "https", url->host)))
        return hf__fail(err, HF_EINVALID, "the host of the store URL is not valid");
    return HF_OK;
}

static int from_kubeconfig(hf__kube_target *t, const char *paths, bool is_list, const settings *s, hf_error *err)
{
    snprintf(t->source, sizeof t->source, "the kubeconfig %.180s", paths);
    return hf__kubeconfig_read(t->context, paths, is_list, s->context, err);
}

static int read_pod_namespace(hf__kube_target *t, const char *path, hf_error *err)
{
    hf__password *file;
    hf_error      why;
    char         *line;
    bool          ok;

    if (hf__password_open(&file, path, &why) != HF_OK)
        return hf__fail_sys(err, why.status, why.sys,
                            "the pod needs a service account (automountServiceAccountToken), but %s cannot be read",
                            path);
    ok = (line = hf__password_get(file)) != NULL && hf__kube_set(t->context, "namespace", line);
    free(line);
    hf__password_close(file);
    return ok ? HF_OK : hf__kube_no_memory(err);
}

static int from_pod(hf__kube_target *t, const settings *s, hf_error *err)
{
    const char *host = variable("KUBERNETES_SERVICE_HOST"), *port = variable("KUBERNETES_SERVICE_PORT");
    char        path[PATH_MAX];

    snprintf(t->source, sizeof t->source, "the pod's service account");
    snprintf(path, sizeof path, "%s/namespace", s->account != NULL ? s->account : POD_ACCOUNT);
    if (host == NULL || port == NULL ||
        !set_server(t, json_sprintf(strchr(host, ':') != NULL ? "https://[%s]:%s" : "https://%s:%s", host, port)))
        return hf__fail(err, HF_EINVALID, "a pod's login needs $KUBERNETES_SERVICE_HOST and $KUBERNETES_SERVICE_PORT");
    if (!hf__kube_set_path(hf__json_get(t->context, "cluster"), "certificate-authority", "ca.crt", path) ||
        !hf__kube_set_path(hf__json_get(t->context, "user"), "tokenFile", "token", path))
        return hf__kube_no_memory(err);
    return read_pod_namespace(t, path, err);
}

static int from_home(hf__kube_target *t, const settings *s, hf_error *err)
{
    const char *home = variable("HOME");
    char        path[PATH_MAX];

    snprintf(path, sizeof path, "%s/.kube/config", home != NULL ? home : "");
    if (home == NULL || (access(path, F_OK) != 0 && errno == ENOENT))
        return hf__fail(
            err, HF_EINVALID,
            "no cluster is known: this is no pod, and there is no ~/.kube/config; set $KUBECONFIG, or write "
            "kubernetes:?kubeconfig=FILE");
    return from_kubeconfig(t, path, false, s, err);
}

static int read_source(hf__kube_target *t, const hf_url *url, const settings *s, hf_error *err)
{
    if ((url->host != NULL) + (s->account != NULL) + (s->kubeconfig != NULL || s->context != NULL) > 1)
        return hf__fail(err, HF_EINVALID,
                        "a host, service-account=, and kubeconfig= or context= each choose the cluster; keep one. A "
                        "namespace alone is written kubernetes:NAMESPACE");
    if (url->host != NULL)
        return from_url(t, url, s, err);
    if (s->account != NULL)
        return from_pod(t, s, err);
    if (s->kubeconfig != NULL)
        return from_kubeconfig(t, s->kubeconfig, false, s, err);
    if (variable("KUBECONFIG") != NULL)
        return from_kubeconfig(t, variable("KUBECONFIG"), true, s, err);
    if (variable("KUBERNETES_SERVICE_HOST") != NULL && s->context == NULL)
        return from_pod(t, s, err);
    return from_home(t, s, err);
}

static bool override_path(json_t *object, const char *key, const char *path)
{
    return path == NULL || hf__kube_set_path(object, key, path, NULL);
}

/* The URL's options replace the source's settings. */
static bool override(hf__kube_target *t, const settings *s)
{
    const hf__tls_config *tls = &s->tls;
    bool                  is_insecure = hf__kube_is_true(t->cluster, "insecure-skip-tls-verify") && !tls->on;

    t->verify = tls->verify != 0 ? tls->verify : is_insecure ? HF__VERIFY_NONE : HF__VERIFY_FULL;
    if (tls->ca_file != NULL)
        json_object_del(t->cluster, "certificate-authority-data");
    t->ca_source = tls->ca_file != NULL ? "the store URL's ca=" : t->source;
    t->login_source = t->source;
    if (s->token_file != NULL || tls->cert_file != NULL) {
        t->login_source = s->token_file != NULL ? "the store URL's token-file=" : "the store URL's cert=";
        json_object_clear(t->user);
    }
    return override_path(t->cluster, "certificate-authority", tls->ca_file) &&
           override_path(t->user, "client-certificate", tls->cert_file) &&
           override_path(t->user, "client-key", tls->key_file) && override_path(t->user, "tokenFile", s->token_file) &&
           (tls->tls_name == NULL || hf__kube_set(t->cluster, "tls-server-name", tls->tls_name));
}

static int read_namespace(hf__kube_target *t, const hf_url *url, hf_error *err)
{
    const char *name = url->path != NULL ? url->path + (url->path[0] == '/') : "";
    size_t      len;

    if (name[0] == '\0' && (name = hf__kube_text(t->context, "namespace")) == NULL)
        name = "default";
    len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (len == 0 || len > NAMESPACE_MAX || (name[len] != '\0' && strcmp(name + len, "/") != 0))
        return hf__fail(err, HF_EINVALID, "\"%.70s\" is no namespace: that has up to %d of a-z, 0-9 and '-'", name,
                        NAMESPACE_MAX);
    if (json_object_set_new(t->context, "namespace", json_stringn(name, len)) != 0)
        return hf__kube_no_memory(err);
    t->namespace = hf__kube_text(t->context, "namespace");
    return HF_OK;
}

static int split_server(hf__kube_target *t, const char *authority, hf_error *err)
{
    const hf__host_rules rules = {.default_port = t->has_tls ? "443" : "80", .max = 1};
    const char          *prefix = authority + strcspn(authority, "/");
    size_t               prefix_len = strlen(prefix);
    char                *host = strndup(authority, (size_t)(prefix - authority));
    int                  status =
        host != NULL ? hf__host_list_parse(&t->host, &t->host_count, host, &rules, err) : hf__kube_no_memory(err);

    while (prefix_len > 0 && prefix[prefix_len - 1] == '/')
        prefix_len--;
    if (status == HF_OK && json_object_set_new(t->context, "prefix", json_stringn_nocheck(prefix, prefix_len)) != 0)
        status = hf__kube_no_memory(err);
    t->prefix = json_string_value(hf__json_get(t->context, "prefix"));
    free(host);
    return status;
}

static bool has_ca(const json_t *cluster)
{
    return hf__kube_text(cluster, "certificate-authority") != NULL ||
           hf__kube_text(cluster, "certificate-authority-data") != NULL;
}

static int read_server(hf__kube_target *t, const settings *s, hf_error *err)
{
    const char *server = t->server = hf__kube_text(t->cluster, "server");

    t->has_tls = server != NULL && strncmp(server, "https://", 8) == 0;
    if (server == NULL || (!t->has_tls && strncmp(server, "http://", 7) != 0) || strpbrk(server, "@?# ") != NULL)
        return hf__fail(err, HF_EINVALID, "%s has no server of the form https://HOST:PORT", t->source);
    if (t->has_tls ? s->tls.asked == HF__TLS_NO : s->tls.on)
        return hf__fail(err, HF_EINVALID, "the TLS options of the store URL contradict the server %s", server);
    if (t->has_tls && t->verify == HF__VERIFY_NONE && s->tls.verify == 0 && has_ca(t->cluster)) /* as kubectl does */
        return hf__fail(err, HF_EINVALID, "%s has both a CA and insecure-skip-tls-verify; remove one", t->source);
    if (!t->has_tls && s->token_file != NULL)
        return hf__fail(err, HF_EINVALID, "a token is never sent without TLS; remove token-file=, or use TLS");
    if (!t->has_tls) /* as kubectl does */
        json_object_clear(t->user);
    return split_server(t, strstr(server, "//") + 2, err);
}

static int check_paths(const settings *s, hf_error *err)
{
    const char *const paths[] = {s->kubeconfig,  s->account,       s->token_file,
                                 s->tls.ca_file, s->tls.cert_file, s->tls.key_file};

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (paths[i] != NULL && paths[i][0] == '~' && access(paths[i], F_OK) != 0)
            return hf__fail(err, HF_EINVALID,
                            "a '~' in a store URL does not stand for the home folder, so %.200s is not "
                            "found; write the whole path, or $HOME in a shell",
                            paths[i]);
    return HF_OK;
}

/* An empty value is usually a variable that was not set. Another cluster or login would take its place. */
static int check_settings(settings *s, const hf_url *url, hf_error *err)
{
    const char *const texts[] = {s->kubeconfig, s->context, s->account, s->token_file};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (texts[i] != NULL && texts[i][0] == '\0')
            return hf__fail(err, HF_EINVALID, "the option \"%.*s\" of the store URL is empty; fill it, or leave it out",
                            (int)strcspn(options[i].names, " "), options[i].names);
    if (url->user != NULL || url->password != NULL)
        return hf__fail(err, HF_EINVALID, "Kubernetes takes no user and password; use token-file=, or cert= and key=");
    if (check_paths(s, err) != HF_OK)
        return HF_EINVALID;
    return hf__tls_config_settle(&s->tls, url->scheme, NULL, err);
}

static int settle(hf__kube_target *t, const hf_url *url, settings *s, hf_error *err)
{
    int status;

    if ((t->context = json_pack("{s{}s{}}", "cluster", "user")) == NULL)
        return hf__kube_no_memory(err);
    if ((status = check_settings(s, url, err)) != HF_OK || (status = read_source(t, url, s, err)) != HF_OK)
        return status;
    t->cluster = hf__json_get(t->context, "cluster");
    t->user = hf__json_get(t->context, "user");
    if (!override(t, s))
        return hf__kube_no_memory(err);
    if ((status = read_namespace(t, url, err)) != HF_OK)
        return status;
    return read_server(t, s, err);
}

int hf__kube_target_read(hf__kube_target *target, const hf_url *url, const hf__option_group *more, hf_error *err)
{
    settings               s = {0};
    const hf__option_group groups[] = {
        {options, &s, NULL}, {hf__tls_options, &s.tls, NULL}, more != NULL ? *more : (hf__option_group){NULL}, {NULL}};
    int status = hf__url_options_read(url, groups, err);

    if (status == HF_OK)
        status = settle(target, url, &s, err);
    free(s.kubeconfig);
    free(s.context);
    free(s.account);
    free(s.token_file);
    hf__tls_config_finish(&s.tls);
    return status;
}

void hf__kube_target_finish(hf__kube_target *target)
{
    hf__host_list_free(target->host, target->host_count);
    json_decref(target->context);
}
