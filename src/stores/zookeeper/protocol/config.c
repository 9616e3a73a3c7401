/* SPDX-License-Identifier: MIT */
/* See config.h. */
#include "stores/zookeeper/protocol/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/buffer.h"
#include "base/error.h"
#include "stores/zookeeper/protocol/mark_data.h"
#include "stores/zookeeper/protocol/path.h"

#define DEFAULT_PORT "2181"
#define DEFAULT_SESSION_MIN_MS 4000 /* the minimum of a server with default settings */
#define SESSION_MIN_MS 100
#define SESSION_MAX_MS 86400000
#define DEFAULT_SESSION_BYTES 2000000 /* a server with default settings reads transactions of up to 2 MiB */

/* The options that are not fields of hf__zk_config. */
typedef struct settings {
    int64_t session_ms;
    bool    kazoo;
} settings;

static const hf__url_option setting_options[] = {
    {"session", HF__AS_TIME(settings, session_ms, SESSION_MIN_MS, SESSION_MAX_MS)},
    {"layout", HF__AS_EITHER(settings, kazoo, "curator kazoo")},
    {NULL},
};

static const hf__url_option config_options[] = {
    {"session-bytes", HF__AS_NUMBER(hf__zk_config, session_bytes, INT32_MAX)},
    {"observe", HF__AS_TEXT(hf__zk_config, observe)},
    {"break", HF__AS_EITHER(hf__zk_config, polite_break, "force polite")},
    {"revoke", HF__AS_EITHER(hf__zk_config, revocable, "ignore heed")},
    {NULL},
};

static char *join_hosts(const hf__host_port *hosts, size_t count)
{
    hf__buffer text = {0};

    for (size_t i = 0; i < count; i++) {
        bool        is_ipv6 = strchr(hosts[i].name, ':') != NULL;
        const char *parts[] = {i > 0 ? "," : "", is_ipv6 ? "[" : "", hosts[i].name, is_ipv6 ? "]:" : ":",
                               hosts[i].port};
        for (size_t k = 0; k < sizeof parts / sizeof parts[0]; k++)
            hf__buffer_add(&text, parts[k], strlen(parts[k]));
    }
    if (!text.failed)
        return text.bytes;
    hf__buffer_finish(&text);
    return NULL;
}

/* An empty item, as after a last comma, names no server. */
static int read_hosts(hf__zk_config *config, const hf_url *url, hf_error *err)
{
    static const hf__host_rules rules = {.default_port = DEFAULT_PORT, .has_bare_ipv6 = true, .skips_empty = true};
    int status = hf__host_list_parse(&config->servers, &config->host_count, url->host, &rules, err);

    if (status == HF_OK && config->host_count == 0)
        return hf__fail(err, HF_EINVALID, "a zookeeper: store needs a host: zookeeper://h1,h2,h3/path");
    return status;
}

static char *make_root(const char *path)
{
    char  *root = strdup(path != NULL ? path : "");
    size_t len = root != NULL ? strlen(root) : 0;

    while (len > 0 && root[len - 1] == '/')
        root[--len] = '\0';
    return root;
}

static char *make_digest(const char *user, const char *password)
{
    size_t len = strlen(user) + 1 + strlen(password) + 1;
    char  *digest = malloc(len);

    if (digest != NULL)
        snprintf(digest, len, "%s:%s", user, password);
    return digest;
}

/* A grant is valid for three quarters of the session. The default is the shortest session that fits the watchdog. */
static int read_options(hf__zk_config *config, const hf_url *url, int64_t watchdog_ms, hf_error *err)
{
    settings given = {.session_ms = MIN(MAX(watchdog_ms + watchdog_ms / 3, DEFAULT_SESSION_MIN_MS), SESSION_MAX_MS)};
    const hf__option_group groups[] = {{setting_options, &given, NULL},
                                       {config_options, config, NULL},
                                       {hf__login_options, &config->login, NULL},
                                       {hf__tls_options, &config->tls, NULL},
                                       {NULL}};
    int                    status;

    if ((status = hf__url_options_read(url, groups, err)) != HF_OK ||
        (status = hf__tls_config_settle(&config->tls, url->scheme, NULL, err)) != HF_OK ||
        (status = hf__login_settle(&config->login, url, NULL, err)) != HF_OK)
        return status;
    if ((config->login.user == NULL) != (config->login.password == NULL))
        return hf__fail(err, HF_EINVALID,
                        "digest authentication needs both user and password: zookeeper://user:password@host");
    config->session_ms = (int)given.session_ms;
    config->rules.layout = given.kazoo ? HF__ZK_KAZOO : HF__ZK_CURATOR;
    return HF_OK;
}

static bool make_mark_dirs(hf__zk_config *config)
{
    config->marks_root = hf__zk_join(config->root, HF__ZK_MARKS_ROOT);
    if (config->marks_root != NULL)
        config->buckets_dir = hf__zk_buckets_dir(config->marks_root, config->rules.layout);
    return config->buckets_dir != NULL;
}

static int make_strings(hf__zk_config *config, const hf_url *url, hf_error *err)
{
    const hf__login *login = &config->login;

    config->hosts = join_hosts(config->servers, config->host_count);
    config->root = make_root(url->path);
    if (config->observe == NULL)
        config->observe = strdup("");
    if (login->password != NULL)
        config->digest = make_digest(login->user, login->password);
    config->rules.observe = config->observe;
    if (config->hosts == NULL || config->root == NULL || config->observe == NULL || !make_mark_dirs(config) ||
        (login->password != NULL && config->digest == NULL))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store");
    if (!hf__zk_path_is_valid(config->root))
        return hf__fail(err, HF_EINVALID, "\"%.100s\" in the store URL is not a valid ZooKeeper path", config->root);
    return HF_OK;
}

int hf__zk_config_make(hf__zk_config *config, const hf_url *url, int64_t watchdog_ms, hf_error *err)
{
    int status;

    *config = (hf__zk_config){.session_bytes = DEFAULT_SESSION_BYTES};
    status = read_options(config, url, watchdog_ms, err);
    if (status == HF_OK)
        status = read_hosts(config, url, err);
    if (status == HF_OK)
        status = make_strings(config, url, err);
    if (status != HF_OK)
        hf__zk_config_finish(config);
    return status;
}

void hf__zk_config_finish(hf__zk_config *config)
{
    hf__password_wipe(config->digest);
    hf__login_finish(&config->login);
    hf__tls_config_finish(&config->tls);
    hf__host_list_free(config->servers, config->host_count);
    free(config->hosts);
    free(config->root);
    free(config->marks_root);
    free(config->buckets_dir);
    free(config->observe);
    memset(config, 0, sizeof *config);
}
