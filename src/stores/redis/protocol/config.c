/* SPDX-License-Identifier: MIT */
/* Parses a Redis URL. Every value is validated here, so other code can rely on it. See config.h. */
#include "stores/redis/protocol/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/un.h>

#include "base/error.h"
#include "base/url/ignored_options.h"
#include "base/url/url.h"

#define PORT "6379"
#define SENTINEL_PORT "26379"
#define PASSWORD_ENV "HOLDFAST_REDIS_PASSWORD"
#define SENTINEL_PASSWORD_ENV "HOLDFAST_SENTINEL_PASSWORD"
#define REPLICAS_MAX 64
#define REPLICAS_TIMEOUT_MS 1000
#define HOSTS_MAX 16
#define TIME_MIN_MS 100
#define DAY_MS INT64_C(86400000)
#define CLUSTER_FENCE_KEEP_MS 600000 /* lua/part_fence.lua knows this value */
#define NOT_GIVEN (-1)

static const hf__url_option options[] = {
    {"db database default-database virtual-host", HF__AS_NUMBER(hf__redis_config, db, 999999)},
    {"layout", HF__AS_CHOICE(hf__redis_config, layout, "redisson plain")},
    {"prefix", HF__AS_TEXT(hf__redis_config, prefix)},
    {"fence", HF__AS_EITHER(hf__redis_config, fence_plain_counter, "time redisson")},
    {"fence-keep", HF__AS_TIME(hf__redis_config, fence_keep_ms, TIME_MIN_MS, 366 * DAY_MS)},
    {"news", HF__AS_FLAG(hf__redis_config, notifications)},
    {"fair-wait", HF__AS_TIME(hf__redis_config, fair_wait_ms, TIME_MIN_MS, DAY_MS)},
    {"replicas", HF__AS_NUMBER(hf__redis_config, replicas, REPLICAS_MAX)},
    {"replicas-timeout", HF__AS_TIME(hf__redis_config, replicas_timeout_ms, TIME_MIN_MS, DAY_MS)},
    {"accept-unsafe", HF__AS_FLAG(hf__redis_config, accepts_unsafe)},
    {"client-name connection-name", HF__AS_TEXT(hf__redis_config, client_name)},
    {"read-only", HF__IGNORED}, /* lets a client of a cluster read from replicas */
    {"addr", HF__REFUSED("names further servers; list them before the path, as in redis-cluster://host1,host2 or "
                         "redis-sentinel://sentinel1,sentinel2/MASTER")},
    {"key-prefix namespace global-keyprefix",
     HF__REFUSED("may or may not be meant for locks too; write prefix= to put the locks under it, or remove it")},
    {"service-name master-name sentinel-master-id name",
     HF__REFUSED("may name a master that Sentinels know; write redis-sentinel://sentinel1,sentinel2/MASTER, or "
                 "client-name= for the name of this client")},
    {NULL},
};

static int copy(char **to, const char *from, hf_error *err)
{
    *to = strdup(from);
    return *to != NULL ? HF_OK : hf__url_no_memory(err);
}

/* ---- location ---- */

static int parse_hosts(hf__redis_config *config, const hf_url *url, hf_error *err)
{
    const hf__host_rules rules = {.default_port = config->is_sentinel ? SENTINEL_PORT : PORT, .max = HOSTS_MAX};

    return hf__host_list_parse(&config->hosts, &config->host_count, url->host, &rules, err);
}

static int parse_db(hf__redis_config *config, const char *text, hf_error *err)
{
    size_t digits = strspn(text, "0123456789");

    if (digits == 0 || digits > 6 || text[digits] != '\0')
        return hf__fail(err, HF_EINVALID, "the database in a redis URL must be a number, as in redis://localhost/0");
    if (config->db != NOT_GIVEN && config->db != strtol(text, NULL, 10))
        return hf__fail(err, HF_EINVALID, "the redis URL gives the database twice");
    config->db = (int)strtol(text, NULL, 10);
    return HF_OK;
}

static int parse_socket(hf__redis_config *config, const hf_url *url, hf_error *err)
{
    if (url->host != NULL || url->path == NULL || url->path[0] != '/' || url->path[1] == '\0')
        return hf__fail(err, HF_EINVALID, "a redis+unix URL needs an absolute path: redis+unix:///run/redis.sock");
    if (strlen(url->path) >= sizeof(((struct sockaddr_un *)0)->sun_path))
        return hf__fail(err, HF_EINVALID, "the path of the redis socket is longer than %zu bytes",
                        sizeof(((struct sockaddr_un *)0)->sun_path) - 1);
    return copy(&config->path, url->path, err);
}

static bool has_sentinels(const hf_url *url)
{
    return strstr(url->scheme, "-sentinel") != NULL;
}

/* In a Sentinel URL, the hosts are the Sentinels and the path is the master's name. */
static int parse_sentinels(hf__redis_config *config, const hf_url *url, hf_error *err)
{
    const char *name = url->path != NULL && url->path[0] == '/' ? url->path + 1 : "";
    int         status;

    if (name[0] == '\0' || strpbrk(name, "/ \t\r\n") != NULL)
        return hf__fail(
            err, HF_EINVALID,
            "a %s URL needs the name of the master, as the Sentinels know it: %s://sentinel1,sentinel2/name?db=0",
            url->scheme, url->scheme);
    status = copy(&config->master_name, name, err);
    return status == HF_OK ? parse_hosts(config->sentinels, url, err) : status;
}

static int parse_location(hf__redis_config *config, const hf_url *url, hf_error *err)
{
    int status;

    if (has_sentinels(url))
        return parse_sentinels(config, url, err);
    if (strcmp(url->scheme, "redis+unix") == 0)
        return parse_socket(config, url, err);
    if (url->path != NULL && url->path[0] != '/')
        return hf__fail(err, HF_EINVALID, "write a redis URL like %s://localhost:" PORT "/0", url->scheme);
    config->cluster = strstr(url->scheme, "-cluster") != NULL;
    status = parse_hosts(config, url, err);
    if (status == HF_OK && config->host_count > 1 && !config->cluster)
        return hf__fail(err, HF_EINVALID,
                        "a %s URL takes one host, because several servers could each grant the same lock; name one, or "
                        "use redis-sentinel:// or redis-cluster:// to fail over, or redlock:// for independent servers",
                        url->scheme);
    if (status == HF_OK && url->path != NULL && url->path[1] != '\0')
        status = parse_db(config, url->path + 1, err);
    if (status == HF_OK && config->cluster && config->db > 0)
        status = hf__fail(err, HF_EINVALID, "a Redis cluster has one database, 0: leave it out of the URL");
    return status;
}

/* ---- login and TLS ---- */

/* `url` is NULL for the Sentinels, whose login is in options only. */
static int settle_login(hf__login *login, const hf_url *url, hf_error *err)
{
    const char *prefix = url != NULL ? "" : "sentinel-", *variable = url != NULL ? PASSWORD_ENV : SENTINEL_PASSWORD_ENV;
    int         status = hf__login_settle(login, url, variable, err);

    if (status != HF_OK)
        return status;
    if (login->file != NULL && login->password[0] == '\0')
        return hf__fail(err, HF_EINVALID, "the password file %s has an empty first line", login->file_name);
    if (login->user != NULL && login->password == NULL)
        return hf__fail(err, HF_EINVALID,
                        "the redis URL has a %suser and no password for it; give it with %spassword=, "
                        "%spassword-file=, or in $%s; a password without a user needs a colon before it",
                        prefix, prefix, prefix, variable);
    return HF_OK;
}

/* Redis rejects blanks and unprintable characters in a client name. */
static int settle_client_name(hf__redis_config *config, const hf_store_env *env, hf_error *err)
{
    char made[96];

    for (const char *p = config->client_name; p != NULL && *p != '\0'; p++)
        if (*p <= ' ' || *p > '~')
            return hf__fail(err, HF_EINVALID, "the option \"client-name\" takes printable ASCII without blanks");
    if (config->client_name != NULL)
        return config->client_name[0] != '\0'
                   ? HF_OK
                   : hf__fail(err, HF_EINVALID, "the option \"client-name\" of the redis URL is empty");
    snprintf(made, sizeof made, "holdfast:%.31s:%lld", env->program != NULL ? env->program : "", (long long)env->pid);
    for (char *p = made; *p != '\0'; p++)
        if (*p <= ' ' || *p > '~')
            *p = '_';
    return copy(&config->client_name, made, err);
}

static int settle_tls(hf__redis_config *config, const hf_url *url, hf_error *err)
{
    const char *tls_scheme = has_sentinels(url) ? "rediss-sentinel" : config->cluster ? "rediss-cluster" : "rediss";
    int         status = hf__tls_config_settle(&config->tls, url->scheme, tls_scheme, err);

    if (status == HF_OK && config->tls.on && config->path != NULL)
        return hf__fail(err, HF_EINVALID, "a Unix socket has no TLS; name a host, or remove the URL's TLS options");
    return status;
}

static int inherit(char **to, const char *from, hf_error *err)
{
    return *to != NULL || from == NULL ? HF_OK : copy(to, from, err);
}

/* The Sentinels inherit the servers' TLS settings, unless the URL overrides them. */
static int settle_sentinel_tls(hf__tls_config *tls, const hf__tls_config *servers, hf_error *err)
{
    int status;

    if (tls->asked == 0 && servers->on)
        tls->asked = HF__TLS_YES;
    status = hf__tls_config_settle(tls, "redis-sentinel", "rediss-sentinel", err);
    if (status != HF_OK || !tls->on || !servers->on)
        return status;
    if (tls->verify == 0 && tls->ca_file == NULL && tls->tls_name == NULL)
        tls->verify = servers->verify;
    if ((status = inherit(&tls->ca_file, servers->ca_file, err)) != HF_OK ||
        (status = inherit(&tls->cert_file, servers->cert_file, err)) != HF_OK)
        return status;
    return inherit(&tls->key_file, servers->key_file, err);
}

static int settle_sentinels(hf__redis_config *config, hf_error *err)
{
    hf__redis_config *sentinels = config->sentinels;
    int               status;

    sentinels->server_timeout_ms = config->server_timeout_ms;
    if ((status = settle_login(&sentinels->login, NULL, err)) != HF_OK ||
        (status = settle_sentinel_tls(&sentinels->tls, &config->tls, err)) != HF_OK)
        return status;
    return copy(&sentinels->client_name, config->client_name, err);
}

/* ---- options ---- */

static int read_options(hf__redis_config *config, const hf_url *url, hf_error *err)
{
    hf__option_group groups[7] = {{options, config, NULL},
                                  {hf__login_options, &config->login, NULL},
                                  {hf__tls_options, &config->tls, NULL},
                                  {hf__ignored_options, NULL, NULL}};

    if (has_sentinels(url)) {
        if ((config->sentinels = calloc(1, sizeof *config->sentinels)) == NULL)
            return hf__url_no_memory(err);
        config->sentinels->is_sentinel = true;
        groups[4] = (hf__option_group){hf__login_options, &config->sentinels->login, "sentinel"};
        groups[5] = (hf__option_group){hf__tls_options, &config->sentinels->tls, "sentinel"};
    }
    return hf__url_options_read(url, groups, err);
}

static int fill_defaults(hf__redis_config *config, hf_error *err)
{
    config->db = MAX(config->db, 0);
    if (config->fence_keep_ms == NOT_GIVEN) {
        bool expires_early = config->cluster && !config->fence_plain_counter; /* no key there can cover all slots */

        config->forgets_fences = !config->cluster && !config->fence_plain_counter;
        config->fence_keep_ms = expires_early ? CLUSTER_FENCE_KEEP_MS : HF__FENCE_KEEP_MS;
    }
    return inherit(&config->prefix, "", err);
}

static int read_all(hf__redis_config *config, const hf_url *url, const hf_store_env *env, hf_error *err)
{
    int status;

    if ((status = read_options(config, url, err)) != HF_OK || (status = parse_location(config, url, err)) != HF_OK ||
        (status = fill_defaults(config, err)) != HF_OK || (status = settle_login(&config->login, url, err)) != HF_OK ||
        (status = settle_client_name(config, env, err)) != HF_OK || (status = settle_tls(config, url, err)) != HF_OK)
        return status;
    return config->sentinels != NULL ? settle_sentinels(config, err) : HF_OK;
}

int hf__redis_config_read(hf__redis_config *config, const hf_url *url, const hf_store_env *env, hf_error *err)
{
    int status;

    *config = (hf__redis_config){.db = NOT_GIVEN,
                                 .layout = HF__LAYOUT_REDISSON,
                                 .notifications = true,
                                 .fair_wait_ms = HF__FAIR_WAIT_MS,
                                 .fence_keep_ms = NOT_GIVEN,
                                 .replicas = HF__REPLICAS_REPORTED,
                                 .replicas_timeout_ms = REPLICAS_TIMEOUT_MS,
                                 .server_timeout_ms = env->server_timeout_ms};
    status = read_all(config, url, env, err);
    if (status != HF_OK)
        hf__redis_config_finish(config);
    return status;
}

void hf__redis_config_finish(hf__redis_config *config)
{
    if (config->sentinels != NULL)
        hf__redis_config_finish(config->sentinels);
    free(config->sentinels);
    free(config->master_name);
    hf__host_list_free(config->hosts, config->host_count);
    hf__login_finish(&config->login);
    hf__tls_config_finish(&config->tls);
    free(config->path);
    free(config->client_name);
    free(config->prefix);
    memset(config, 0, sizeof *config);
}
