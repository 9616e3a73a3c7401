/* SPDX-License-Identifier: MIT */
/* See target.h. */
#include "stores/sql/mysql/target.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/url/host_list.h"
#include "base/url/ignored_options.h"
#include "base/url/url.h"
#include "stores/sql/server/client/pool.h"

#define PORT 3306
#define AS_CONNECT_TIMEOUT(least) HF__AS_TIME(hf__my_target, connect_timeout_ms, least, HF_LEASE_MAX_MS)
#define LOGIN_METHODS                                                                                                  \
    "allow-native-passwords allow-cleartext-passwords enable-cleartext-plugin allow-old-passwords insecure-auth"

static const hf__url_option options[] = {
    {"create", HF__AS_FLAG(hf__my_target, create)},
    {"connections", HF__AS_NUMBER(hf__my_target, connections, HF__POOL_SIZE_MAX), .min = 1},
    {"news", HF__AS_FLAG(hf__my_target, notifications)},
    /* A number alone is in seconds to PyMySQL and Prisma, and in milliseconds to JDBC and Node's drivers. */
    {"connect_timeout", AS_CONNECT_TIMEOUT(0), .bare_ms = 1000, .exact = true},
    {"connectTimeout", HF__IGNORED, .when = "no", .exact = true},
    {"connectTimeout", AS_CONNECT_TIMEOUT(100), .bare_ms = 1, .exact = true},
    {"connect-timeout", AS_CONNECT_TIMEOUT(0)},
    {"socket unix-socket socket-path local-socket", HF__AS_TEXT(hf__my_target, socket)},
    {"ssl-mode tls", HF__IGNORED, .when = "preferred"},         /* the default */
    {"allow-public-key-retrieval", HF__IGNORED, .when = "yes"}, /* the client library always does */
    {"allow-public-key-retrieval", HF__REFUSED("cannot be turned off; with tls=yes, no key is retrieved")},
    {LOGIN_METHODS, HF__IGNORED, .when = "yes"},
    {LOGIN_METHODS,
     HF__REFUSED(
         "cannot be turned off, since the server chooses how to log in; remove it, and verify the server by tls=yes")},
    {"server-pub-key server-public-key server-rsa-public-key-file",
     HF__REFUSED("names a key that Holdfast cannot use; remove it, and verify the server by tls=yes")},
    {"authentication-plugins default-authentication-plugin disabled-authentication-plugins restricted-auth "
     "credential-type",
     HF__REFUSED("chooses how to log in, which Holdfast leaves to the server; remove it, and give a password")},
    {"schema current-schema",
     HF__REFUSED("has no meaning on MySQL; the locks are in the database that the path names")},
    {"tls-name ssl-host",
     HF__REFUSED("is not supported by MySQL's client library; name the host as its certificate does")},
    {NULL},
};

static int read_host(hf__my_target *target, const hf_url *url, hf_error *err)
{
    static const hf__host_rules rules = {.default_port = "", .has_bare_ipv6 = true};
    hf__host_port              *hosts;
    size_t                      count;
    int                         status = hf__host_list_parse(&hosts, &count, url->host, &rules, err);

    if (status == HF_OK && count > 1)
        status = hf__fail(err, HF_EINVALID, "a mysql: URL takes only one host");
    if (status == HF_OK) {
        target->tcp = hosts[0].port[0] != '\0';
        target->port = target->tcp ? (unsigned)strtoul(hosts[0].port, NULL, 10) : PORT;
        target->local = !target->tcp && strcmp(hosts[0].name, "localhost") == 0;
        if ((target->host = strdup(hosts[0].name)) == NULL)
            status = hf__url_no_memory(err);
    }
    hf__host_list_free(hosts, count);
    return status;
}

static int read_location(hf__my_target *target, const hf_url *url, hf_error *err)
{
    const char *database = url->path != NULL && url->path[0] == '/' ? url->path + 1 : url->path;
    int         status;

    if (database == NULL || database[0] == '\0' || strchr(database, '/') != NULL)
        return hf__fail(err, HF_EINVALID, "missing database in the store URL; write mysql://user@host/database");
    if ((target->url = strdup(url->text)) == NULL || (target->database = strdup(database)) == NULL)
        return hf__url_no_memory(err);
    if ((status = read_host(target, url, err)) != HF_OK)
        return status;
    if (target->socket != NULL && !target->local) /* the client library would silently ignore the socket */
        return hf__fail(err, HF_EINVALID, "socket= requires the host localhost, without a port");
    return HF_OK;
}

static int read_all(hf__my_target *target, const hf_url *url, hf_error *err)
{
    const hf__option_group groups[] = {{options, target, NULL},
                                       {hf__login_options, &target->login, NULL},
                                       {hf__tls_options, &target->tls, NULL},
                                       {hf__ignored_options, NULL, NULL},
                                       {NULL}};
    int                    status = hf__url_options_read(url, groups, err);

    if (status != HF_OK || (status = read_location(target, url, err)) != HF_OK ||
        (status = hf__tls_config_settle(&target->tls, url->scheme, NULL, err)) != HF_OK)
        return status;
    if (target->local && target->tls.on && target->tls.verify == HF__VERIFY_NONE) /* see stop_verifying() */
        return hf__fail(err, HF_EINVALID,
                        "TLS without verification needs TCP, and localhost without a port is a Unix socket; write "
                        "localhost:3306, or remove the URL's TLS options");
    if (target->tls.verify == HF__VERIFY_CA) /* the client library verifies the name whenever it verifies the CA */
        target->tls.verify = HF__VERIFY_FULL;
    target->prefers_tls = !target->tls.on && target->tls.asked == 0 && !target->local;
    return hf__login_settle(&target->login, url, "MYSQL_PWD", err);
}

int hf__my_target_open(hf__my_target *target, const hf_url *url, hf_error *err)
{
    int status;

    memset(target, 0, sizeof *target);
    target->create = target->notifications = true;
    target->connections = HF__POOL_SIZE;
    status = read_all(target, url, err);
    if (status != HF_OK)
        hf__my_target_close(target);
    return status;
}

void hf__my_target_close(hf__my_target *target)
{
    hf__login_finish(&target->login);
    hf__tls_config_finish(&target->tls);
    free(target->url);
    free(target->host);
    free(target->database);
    free(target->socket);
    memset(target, 0, sizeof *target);
}

static bool copy_text(char **to, const char *from)
{
    return from == NULL || (*to = strdup(from)) != NULL;
}

bool hf__my_target_copy(hf__my_target *copy, const hf__my_target *target)
{
    const hf__login      *login = &target->login;
    const hf__tls_config *tls = &target->tls;

    *copy = (hf__my_target){.tls = {.on = tls->on, .verify = tls->verify},
                            .prefers_tls = target->prefers_tls,
                            .port = target->port,
                            .tcp = target->tcp,
                            .local = target->local};
    if (login->password != NULL && (copy->login.password = hf__login_password(login)) == NULL)
        return false;
    return copy_text(&copy->url, target->url) && copy_text(&copy->host, target->host) &&
           copy_text(&copy->database, target->database) && copy_text(&copy->socket, target->socket) &&
           copy_text(&copy->login.user, login->user) &&
           copy_text(&copy->login.file_name, login->file != NULL ? login->file_name : NULL) &&
           copy_text(&copy->tls.ca_file, tls->ca_file) && copy_text(&copy->tls.cert_file, tls->cert_file) &&
           copy_text(&copy->tls.key_file, tls->key_file);
}
