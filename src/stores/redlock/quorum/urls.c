/* SPDX-License-Identifier: MIT */
/* Splits a Redlock URL. See urls.h. */
#include "stores/redlock/quorum/urls.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/url/tls_config.h"
#include "base/url/url.h"

#define SERVERS_MIN 3
#define MAX_LEASE_MS 60000

static const hf__url_option own_options[] = {
    {"durable", HF__AS_FLAG(hf__redlock_options, durable)},
    {"fence", HF__AS_EITHER(hf__redlock_options, fenced, "none majority")},
    {"max-lease", HF__AS_TIME(hf__redlock_options, max_lease_ms, HF_LEASE_MIN_MS, HF_LEASE_MAX_MS)},
    {NULL},
};

int hf__redlock_options_read(hf__redlock_options *options, const hf_url *url, hf_error *err)
{
    const hf__option_group groups[] = {{own_options, options, NULL}, {hf__other_options, NULL, NULL}, {NULL}};

    *options = (hf__redlock_options){.max_lease_ms = MAX_LEASE_MS};
    return hf__url_options_read(url, groups, err);
}

static bool has_option(const hf_url *url, size_t count, const hf__url_option *table)
{
    for (size_t i = 0; i < count; i++)
        if (hf__url_option_find(table, &url->params[i]) != NULL)
            return true;
    return false;
}

static bool has_tls(const hf_url *url)
{
    static const hf__url_option tls[] = {{"tls ssl", HF__IGNORED, .when = "yes"}, {NULL}};

    return strcmp(url->scheme, "rediss") == 0 || has_option(url, url->param_count, tls);
}

/* Such an option says how to use TLS, and not whether. It is for the servers that have TLS. */
static bool is_tls_detail(const hf_url_param *param)
{
    const hf__url_option *row = hf__url_option_find(hf__tls_options, param);

    return row != NULL && (row->kind == HF__OPTION_TEXT || hf__url_option_is(param->key, "tls-verify"));
}

static bool copy(const char **to, const char *from)
{
    *to = from != NULL ? strdup(from) : NULL;
    return from == NULL || *to != NULL;
}

static bool add_param(hf_url *url, const char *key, const char *value)
{
    hf_url_param *params = realloc((hf_url_param *)url->params, (url->param_count + 1) * sizeof *params);

    if (params == NULL)
        return false;
    url->params = params;
    params[url->param_count] = (hf_url_param){NULL, NULL};
    if (!copy(&params[url->param_count].key, key))
        return false;
    url->param_count++;
    return copy(&params[url->param_count - 1].value, value);
}

/* Copies the options of the Redlock URL that the server's URL does not set. */
static bool inherit_options(hf_url *one, const hf_url *parent)
{
    bool   tls = has_tls(one) || has_tls(parent);
    size_t own_count = one->param_count;

    for (size_t i = 0; i < parent->param_count; i++) {
        const hf_url_param  *param = &parent->params[i];
        const hf__url_option same[] = {{param->key, HF__IGNORED}, {NULL}};
        if (strcmp(param->key, "server") == 0 || hf__url_option_find(own_options, param) != NULL ||
            (!tls && is_tls_detail(param)) || has_option(one, own_count, same))
            continue;
        if (!add_param(one, param->key, param->value))
            return false;
    }
    return true;
}

static int parse_host(hf__urls *urls, const hf_url *parent, const char *host, hf_error *err)
{
    hf_url *one = &urls->list[urls->count++];

    if (host[0] == '\0')
        return hf__fail(err, HF_EINVALID, "the redlock URL has an empty host; write it like redlock://h1,h2,h3");
    if (copy(&one->text, parent->text) && copy(&one->scheme, "redis") && copy(&one->user, parent->user) &&
        copy(&one->password, parent->password) && copy(&one->host, host) && copy(&one->path, parent->path) &&
        inherit_options(one, parent))
        return HF_OK;
    return hf__url_no_memory(err);
}

static int parse_server(hf__urls *urls, const hf_url *parent, const char *text, hf_error *err)
{
    hf_url  *one = &urls->list[urls->count++];
    hf_error reason;
    int      status = hf__url_parse(one, text, &reason);

    if (status != HF_OK)
        return hf__fail(err, status, "an option \"server\" of the redlock URL: %s", reason.text);
    if (strcmp(one->scheme, "redis") != 0 && strcmp(one->scheme, "rediss") != 0 &&
        strcmp(one->scheme, "redis+unix") != 0)
        return hf__fail(err, HF_EINVALID,
                        "an option \"server\" of the redlock URL must be a percent-encoded redis:, rediss: or "
                        "redis+unix: URL, not %.20s:",
                        one->scheme);
    if (one->host != NULL && strchr(one->host, ',') != NULL)
        return hf__fail(err, HF_EINVALID, "an option \"server\" of the redlock URL must name only one host");
    return inherit_options(one, parent) ? HF_OK : hf__url_no_memory(err);
}

static int parse_all(hf__urls *urls, const hf_url *parent, hf_error *err)
{
    char *hosts = strdup(parent->host != NULL ? parent->host : ""), *rest = hosts, *one;
    int   status = hosts != NULL ? HF_OK : hf__url_no_memory(err);

    while (status == HF_OK && parent->host != NULL && (one = strsep(&rest, ",")) != NULL)
        status = urls->count < HF__REDLOCK_SERVERS_MAX ? parse_host(urls, parent, one, err) : HF_EUNSUPPORTED;
    for (size_t i = 0; status == HF_OK && i < parent->param_count; i++)
        if (strcmp(parent->params[i].key, "server") == 0)
            status = urls->count < HF__REDLOCK_SERVERS_MAX ? parse_server(urls, parent, parent->params[i].value, err)
                                                           : HF_EUNSUPPORTED;
    free(hosts);
    if (status == HF_EUNSUPPORTED)
        status = hf__fail(err, HF_EINVALID, "the redlock URL has more than %d servers", HF__REDLOCK_SERVERS_MAX);
    return status;
}

static bool selects_db(const hf_url *url)
{
    return hf__url_param(url, "db") != NULL ||
           (strcmp(url->scheme, "redis+unix") != 0 && url->path != NULL && url->path[strspn(url->path, "/0")] != '\0');
}

/* Refuses TLS options and a database that apply to none of the servers. */
static int check_all_used(const hf__urls *urls, const hf_url *url, hf_error *err)
{
    bool any_tls = false, has_db = false;

    for (size_t i = 0; i < urls->count; i++) {
        any_tls = any_tls || has_tls(&urls->list[i]);
        has_db = has_db || selects_db(&urls->list[i]);
    }
    for (size_t i = 0; !any_tls && i < url->param_count; i++)
        if (is_tls_detail(&url->params[i]))
            return hf__fail(
                err, HF_EINVALID,
                "the option \"%.60s\" requires TLS: add tls=yes, or give each server as server=rediss%%3A%%2F%%2FHOST",
                url->params[i].key);
    if (selects_db(url) && !has_db)
        return hf__fail(
            err, HF_EINVALID,
            "the database of a redlock URL applies to its host list, which is empty; write it in each server= URL");
    return HF_OK;
}

int hf__urls_read(hf__urls *urls, const hf_url *url, hf_error *err)
{
    int status;

    memset(urls, 0, sizeof *urls);
    status = parse_all(urls, url, err);
    if (status == HF_OK && urls->count < SERVERS_MIN)
        return hf__fail(err, HF_EINVALID,
                        "a redlock URL needs %d servers at least (it has %zu): fewer cannot survive the failure of one",
                        SERVERS_MIN, urls->count);
    return status == HF_OK ? check_all_used(urls, url, err) : status;
}

void hf__urls_finish(hf__urls *urls)
{
    for (size_t i = 0; i < urls->count; i++)
        hf__url_finish(&urls->list[i]);
}
