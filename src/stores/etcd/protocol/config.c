/* SPDX-License-Identifier: MIT */
/* See config.h. */
#include "stores/etcd/protocol/config.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/error.h"

#define DEFAULT_PORT "2379"
#define DEFAULT_SESSION_MIN_MS 2000
#define SESSION_MAX_MS 900000

static const hf__url_option options[] = {
    {"session", HF__AS_TIME(hf__etcd_config, session_ms, 1000, SESSION_MAX_MS)},
    {NULL},
};

static int read_folder(hf__etcd_config *config, const hf_url *url, hf_error *err)
{
    hf__bytes path = hf__bytes_of(url->path != NULL ? url->path : "");

    if (path.len > 0 && !hf__bytes_skip(&path, "/"))
        return hf__fail(err, HF_EINVALID, "the store URL lacks \"//\"; write %s://host/folder", url->scheme);
    if (path.len > HF__ETCD_FOLDER_MAX)
        return hf__fail(err, HF_EINVALID, "the folder in the store URL is longer than %d bytes", HF__ETCD_FOLDER_MAX);
    memcpy(config->folder, path.at, path.len);
    if (path.len > 0 && path.at[path.len - 1] != '/')
        config->folder[path.len] = '/';
    return HF_OK;
}

/* Unlike the other stores, etcds:// was released with an empty ca= standing for the system's CAs. */
static int read_tls(hf__tls_config *tls, const hf_url *url, hf_error *err)
{
    if (strcmp(url->scheme, "etcds") == 0 && tls->ca_file != NULL && tls->ca_file[0] == '\0') {
        free(tls->ca_file);
        tls->ca_file = NULL;
    }
    return hf__tls_config_settle(tls, url->scheme, "etcds", err);
}

static int read_login(hf__login *login, const hf_url *url, hf_error *err)
{
    int status = hf__login_settle(login, url, NULL, err);

    if (status != HF_OK)
        return status;
    if (login->password != NULL && login->password[0] == '\0' && login->file == NULL)
        hf__login_finish(login); /* etcd has no login without a password */
    if ((login->password != NULL) != (login->user != NULL) || (login->file_name != NULL && login->file == NULL))
        return hf__fail(err, HF_EINVALID,
                        "a login needs a user and one password: user:password@host, or user@host with password-file=");
    return HF_OK;
}

int hf__etcd_config_read(hf__etcd_config *config, const hf_url *url, int64_t watchdog_ms, hf_error *err)
{
    static const hf__host_rules rules = {.default_port = DEFAULT_PORT, .max = HF__ETCD_HOSTS_MAX};
    const hf__option_group      groups[] = {{options, config, NULL},
                                            {hf__login_options, &config->login, NULL},
                                            {hf__tls_options, &config->tls, NULL},
                                            {NULL}};
    int                         status;

    /* By default a dead client's locks end with its watchdog's lease, as on other stores. */
    config->session_ms = MIN(MAX(watchdog_ms, DEFAULT_SESSION_MIN_MS), SESSION_MAX_MS);
    config->tls.http2 = true;
    if ((status = hf__url_options_read(url, groups, err)) != HF_OK ||
        (status = read_folder(config, url, err)) != HF_OK || (status = read_tls(&config->tls, url, err)) != HF_OK ||
        (status = read_login(&config->login, url, err)) != HF_OK)
        return status;
    return hf__host_list_parse(&config->hosts, &config->host_count, url->host, &rules, err);
}

void hf__etcd_config_finish(hf__etcd_config *config)
{
    hf__host_list_free(config->hosts, config->host_count);
    hf__login_finish(&config->login);
    hf__tls_config_finish(&config->tls);
}
