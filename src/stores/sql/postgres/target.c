/* SPDX-License-Identifier: MIT */
/* See target.h. */
#include "stores/sql/postgres/target.h"

#include <errno.h>
#include <libpq-fe.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/files.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/url/host_list.h"
#include "base/url/ignored_options.h"
#include "base/url/tls_config.h"
#include "base/url/url.h"
#include "stores/sql/postgres/gated.h"
#include "stores/sql/server/client/pool.h"
#include "stores/sql/server/driver/system_cas.h"

#define SCHEMA_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789_"

static const hf__url_option options[] = {
    {"create", HF__AS_FLAG(hf__pg_target, create)},
    {"connections", HF__AS_NUMBER(hf__pg_target, connections, HF__POOL_SIZE_MAX), .min = 1},
    {"news", HF__AS_FLAG(hf__pg_target, notifications)},
    {"schema current-schema search-path schema-search-path", HF__AS_TEXT(hf__pg_target, search_path)},
    {"database", HF__AS_TEXT(hf__pg_target, database)},
    /* Other spellings are those of libpq and JDBC, to which a number alone is in seconds. */
    {"connect-timeout", HF__AS_TIME(hf__pg_target, connect_timeout_ms, 0, HF_LEASE_MAX_MS), .exact = true},
    /* Of several hosts, the client uses the one that accepts writes. */
    {"target-server-type", HF__IGNORED, .when = "primary master prefer-primary any"},
    {"load-balance-hosts", HF__IGNORED},
    /* These ask for what libpq does anyway. Older versions lack the keyword. */
    {"use-libpq-compat", HF__IGNORED, .when = "yes"},
    {"ssl-negotiation", HF__IGNORED, .when = "postgres"},
    {"ssl-inline", HF__IGNORED, .when = "no"},
    {"ssl-inline", HF__REFUSED("puts certificates into the URL; name their files by ca=, cert= and key=")},
    {"krbspn kerberos-server-name jaas-application-name authentication-plugin-class-name",
     HF__REFUSED("is for another driver's way to log in; give a password, or for Kerberos libpq's krbsrvname=")},
    {"tls-name ssl-host",
     HF__REFUSED("is not supported by libpq; give the certificate's name as the host, and the address by hostaddr=")},
    {NULL},
};

/* The keyword's last value, as in libpq, or NULL. */
static const char *value_of(const hf__pg_target *target, const char *keyword)
{
    for (int i = target->count - 1; i >= 0; i--)
        if (strcmp(target->keywords[i], keyword) == 0)
            return target->values[i];
    return NULL;
}

/* Returns "" if the option is not set. */
static const char *option(const PQconninfoOption *all, const char *keyword)
{
    for (; all->keyword != NULL; all++)
        if (strcmp(all->keyword, keyword) == 0)
            return all->val != NULL ? all->val : "";
    return "";
}

static int add_keyword(hf__pg_target *target, const char *keyword, const char *value, hf_error *err)
{
    int i = target->count;

    if (i == HF__PG_KEYWORDS_MAX - 1)
        return hf__fail(err, HF_EINVALID, "the store URL has too many options");
    target->keywords[i] = strdup(keyword);
    target->values[i] = strdup(value);
    target->count++;
    return target->keywords[i] != NULL && target->values[i] != NULL ? HF_OK : hf__url_no_memory(err);
}

/* For a keyword that another spelling has given: it may not override the URL, as libpq's own spelling would. */
static int add_once(hf__pg_target *target, const char *keyword, const char *value, const char *given_as, hf_error *err)
{
    const char *before = value_of(target, keyword);

    if (value == NULL)
        return HF_OK;
    if (before == NULL)
        return add_keyword(target, keyword, value, err);
    return strcmp(before, value) == 0 ? HF_OK : hf__url_refuse_conflict(keyword, given_as, err);
}

/* Turns "h1:p1,h2" into host="h1,h2" and port="p1,". An empty port means the default. */
static int add_hosts(hf__pg_target *target, const char *text, hf_error *err)
{
    static const hf__host_rules rules = {.default_port = "", .has_sockets = true, .has_bare_ipv6 = true};
    char                        names[HF__URL_MAX] = "", ports[HF__URL_MAX] = "";
    hf__host_port              *hosts;
    size_t                      count;
    int                         status = hf__host_list_parse(&hosts, &count, text, &rules, err);

    /* A last comma adds no host. */
    for (size_t i = 0; status == HF_OK && i < count - (text[strlen(text) - 1] == ','); i++) {
        strcat(strcat(names, i > 0 ? "," : ""), hosts[i].name);
        strcat(strcat(ports, i > 0 ? "," : ""), hosts[i].port);
    }
    hf__host_list_free(hosts, count);
    if (status == HF_OK)
        status = add_keyword(target, "host", names, err);
    if (status == HF_OK && ports[strspn(ports, ",")] != '\0')
        status = add_keyword(target, "port", ports, err);
    return status;
}

/* ---- Options ----------------------------------------------------------------------------------------------------- */

/* libpq's keyword for a name, or NULL. */
static const char *keyword_for(const PQconninfoOption *known, const char *name)
{
    while (known->keyword != NULL && !hf__url_option_is(name, known->keyword))
        known++;
    return known->keyword;
}

static bool is_param(const hf_url_param *param, const char *key, const char *value)
{
    return strcmp(param->key, key) == 0 && strcmp(param->value, value) == 0;
}

/* Passes on the options that are spelled as libpq has them, and leaves the others in `rest`. */
static int add_native(hf__pg_target *target, const hf_url *url, const PQconninfoOption *known, hf_url *rest,
                      hf_error *err)
{
    hf_url_param *next = (hf_url_param *)rest->params;
    int           status = HF_OK;

    for (size_t i = 0; i < url->param_count && status == HF_OK; i++) {
        const hf_url_param *param = &url->params[i];
        const char         *keyword = keyword_for(known, param->key);
        if ((keyword != NULL || strcmp(param->key, "ssl") == 0) &&
            strcmp(hf__url_param(url, param->key), param->value) != 0)
            status = hf__url_refuse_conflict(param->key, param->key, err);
        else if (is_param(param, "ssl", "true"))
            target->tls = true;
        else if (keyword != NULL && strcmp(keyword, param->key) == 0 && !is_param(param, "sslmode", "no-verify"))
            status = add_keyword(target, keyword, param->value, err);
        else
            *next++ = *param;
    }
    rest->param_count = (size_t)(next - rest->params);
    return status;
}

/* Passes on the options like JDBC's ApplicationName=, and removes them from `rest`. */
static int add_respelled(hf__pg_target *target, const PQconninfoOption *known, hf_url *rest, hf_error *err)
{
    hf_url_param *params = (hf_url_param *)rest->params;
    size_t        count = rest->param_count;
    int           status = HF_OK;

    rest->param_count = 0;
    for (size_t i = 0; i < count && status == HF_OK; i++) {
        const char *keyword = keyword_for(known, params[i].key);
        if (keyword != NULL && hf__url_option_find(hf__tls_options, &params[i]) == NULL &&
            hf__url_option_find(options, &params[i]) == NULL)
            status = add_once(target, keyword, params[i].value, params[i].key, err);
        else
            params[rest->param_count++] = params[i];
    }
    return status;
}

/* The values of sslmode=, from the weakest. libpq refuses any other. */
enum ssl_mode { DISABLE, ALLOW, PREFER, REQUIRE, VERIFY_CA, VERIFY_FULL, OTHER_MODE };
static const char *const mode_names[] = {"disable", "allow", "prefer", "require", "verify-ca", "verify-full"};

static int mode_of(const char *name)
{
    int mode = DISABLE;

    while (mode < OTHER_MODE && strcmp(name, mode_names[mode]) != 0)
        mode++;
    return mode;
}

/* libpq would take ssl=true for sslmode=require, even if that lowers another setting. */
static int require_tls(hf__pg_target *target, hf_error *err)
{
    const char *name = value_of(target, "sslmode") != NULL ? value_of(target, "sslmode") : getenv("PGSSLMODE");
    bool        is_stricter = name != NULL && name[0] != '\0' && mode_of(name) > REQUIRE;

    return add_keyword(target, "sslmode", is_stricter ? name : "require", err);
}

static bool has_own_ca(void)
{
    char own[PATH_MAX];

    hf__os_settings_path(own, "postgresql", "root.crt");
    return access(own, F_OK) == 0;
}

/* Without sslrootcert=, libpq trusts only a file in the home folder. tls=yes trusts the system's CAs on every store. */
static const char *default_ca(const hf__pg_target *target)
{
    if (value_of(target, "sslrootcert") != NULL || value_of(target, "service") != NULL ||
        getenv("PGSSLROOTCERT") != NULL || getenv("PGSERVICE") != NULL || has_own_ca())
        return NULL;
    return hf__os_ca_bundle();
}

/* The mode that the shared options ask for. A file alone, like cert=, leaves the choice to an sslmode= with TLS. */
static int wanted_mode(const hf__tls_config *tls, int given)
{
    if (!tls->on)
        return DISABLE;
    if (tls->verify != 0)
        return tls->verify == HF__VERIFY_NONE ? REQUIRE : tls->verify == HF__VERIFY_CA ? VERIFY_CA : VERIFY_FULL;
    return given == VERIFY_CA || (given == REQUIRE && tls->asked == 0) ? given : VERIFY_FULL;
}

/* The shared options may raise an sslmode=, but never lower it. */
static int add_tls(hf__pg_target *target, const hf__tls_config *tls, hf_error *err)
{
    const char *name = value_of(target, "sslmode"), *ca = tls->ca_file;
    int         given = name != NULL && name[0] != '\0' ? mode_of(name) : -1, mode = wanted_mode(tls, given);
    int         status;

    if ((!tls->on && tls->asked == 0) || given == OTHER_MODE)
        return HF_OK;
    if (given > mode || (given == DISABLE && tls->on))
        return hf__fail(err, HF_EINVALID, "sslmode=%s contradicts another TLS option of the store URL; keep one", name);
    if (ca == NULL && mode > REQUIRE)
        ca = default_ca(target);
    if ((status = add_keyword(target, "sslmode", mode_names[mode], err)) != HF_OK ||
        (status = add_once(target, "sslrootcert", ca, "ca", err)) != HF_OK ||
        (status = add_once(target, "sslcert", tls->cert_file, "cert", err)) != HF_OK)
        return status;
    return add_once(target, "sslkey", tls->key_file, "key", err);
}

/* The schema goes into SQL text. Programs also differ in whether they fold its case. With a list, the locks would move
 * as soon as another client creates the tables in an earlier schema. */
static int check_search_path(const hf__pg_target *target, hf_error *err)
{
    const char *path = target->search_path;
    const char *allowed = target->use == HF__PG_FOR_LOCKS ? SCHEMA_LETTERS : SCHEMA_LETTERS ", \"$";

    if (path == NULL)
        return HF_OK;
    if (strchr(path, ',') != NULL && target->use == HF__PG_FOR_LOCKS)
        return hf__fail(err, HF_EINVALID,
                        "the store URL lists several schemas, so it does not say which one has the locks; name one, as "
                        "in schema=public");
    if (path[0] == '\0' || path[strspn(path, allowed)] != '\0')
        return hf__fail(err, HF_EINVALID,
                        "the schema in the store URL may have only lower-case letters, digits and '_'; write another "
                        "as options=-csearch_path%%3D%%22Name%%22");
    if (hf__pg_options_have_path(target))
        return hf__url_refuse_conflict("schema", "options", err);
    return HF_OK;
}

static int add_own(hf__pg_target *target, const hf_url *rest, hf_error *err)
{
    hf__tls_config         tls = {0};
    const hf__option_group groups[] = {{options, target, NULL},
                                       {hf__login_options, &target->login, NULL},
                                       {hf__tls_options, &tls, NULL},
                                       {hf__ignored_options, NULL, NULL},
                                       {NULL}};
    int                    status = hf__url_options_read(rest, groups, err);

    if (status == HF_OK)
        status = hf__tls_config_settle(&tls, rest->scheme, NULL, err);
    if (status == HF_OK)
        status = add_tls(target, &tls, err);
    hf__tls_config_finish(&tls);
    if (status == HF_OK)
        status = add_once(target, "user", target->login.user, "username", err);
    if (status == HF_OK)
        status = add_once(target, "dbname", target->database, "database", err);
    if (status == HF_OK && (value_of(target, "password") == NULL || *value_of(target, "password") == '\0'))
        status = hf__login_settle(&target->login, NULL, NULL, err);
    return status == HF_OK ? check_search_path(target, err) : status;
}

static int add_params(hf__pg_target *target, const hf_url *url, hf_error *err)
{
    PQconninfoOption *known = PQconninfoParse("", NULL); /* PQconndefaults() would look up a service and the user */
    hf_url_param     *params = calloc(url->param_count + 1, sizeof *params);
    hf_url            rest = {.text = url->text, .scheme = url->scheme, .params = params};
    int               status = known != NULL && params != NULL ? HF_OK : hf__url_no_memory(err);

    if (status == HF_OK)
        status = add_native(target, url, known, &rest, err);
    if (status == HF_OK && target->tls)
        status = require_tls(target, err);
    if (status == HF_OK)
        status = add_respelled(target, known, &rest, err);
    if (status == HF_OK)
        status = add_own(target, &rest, err);
    PQconninfoFree(known);
    free(params);
    return status;
}

/* ---- What libpq makes of them ------------------------------------------------------------------------------------ */

static int add_defaults(hf__pg_target *target, const PQconninfoOption *all, hf_error *err)
{
    static const char *const defaults[][2] = {
        {"fallback_application_name", "holdfast"},
        {"keepalives_idle", "15"}, /* firewalls drop connections that are idle for minutes */
        {"keepalives_interval", "5"},
        {"keepalives_count", "3"},
    };
    int status = HF_OK;

    if (value_of(target, "client_encoding") == NULL) /* ignore $PGCLIENTENCODING, which is meant for terminals */
        status = add_keyword(target, "client_encoding", "UTF8", err);
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0] && status == HF_OK; i++)
        if (option(all, defaults[i][0])[0] == '\0')
            status = add_keyword(target, defaults[i][0], defaults[i][1], err);
    /* With several hosts, the default is the one that accepts writes. */
    if (status == HF_OK && target->host_count > 1 && strcmp(option(all, "target_session_attrs"), "any") == 0 &&
        value_of(target, "target_session_attrs") == NULL && getenv("PGTARGETSESSIONATTRS") == NULL)
        status = add_keyword(target, "target_session_attrs", "read-write", err);
    return status;
}

/* These values turn a feature off, or are the defaults of sslsni=, sslcertmode= and sslnegotiation=. */
static bool asks_for_nothing(const char *keyword, const char *value)
{
    return strcmp(value, "0") == 0 || strcmp(value, "disable") == 0 || strcmp(keyword, "sslsni") == 0 ||
           strcmp(value, "allow") == 0 || (strcmp(keyword, "sslnegotiation") == 0 && strcmp(value, "postgres") == 0);
}

/* An option of the URL that has an effect only with TLS, or NULL. As in libpq, an empty one is not set. */
static const char *tls_option(const hf__pg_target *target)
{
    for (int i = 0; i < target->count; i++) {
        const char *keyword = target->keywords[i], *value = target->values[i];
        if (strncmp(keyword, "ssl", 3) == 0 && strcmp(keyword, "sslmode") != 0 && value[0] != '\0' &&
            !asks_for_nothing(keyword, value))
            return keyword;
    }
    return NULL;
}

/* libpq skips these files if they are missing. It would then verify nothing, or present no certificate. */
static int check_tls_files(const hf__pg_target *target, hf_error *err)
{
    static const char *const keywords[] = {"sslrootcert", "sslcert", "sslcrl", "sslcrldir"};

    for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++) {
        const char *path = value_of(target, keywords[i]);
        if (path != NULL && path[0] != '\0' && strcmp(path, "system") != 0 && eaccess(path, R_OK) != 0)
            return hf__fail_sys(err, HF_EREFUSED, errno, "cannot read %s=%s of the store URL", keywords[i], path);
    }
    return HF_OK;
}

/* By default libpq falls back to plaintext, even after a certificate has failed its check. */
static int choose_tls(hf__pg_target *target, const PQconninfoOption *all, hf_error *err)
{
    const char *mode = value_of(target, "sslmode"), *ca = value_of(target, "sslrootcert");
    bool        disabled = mode != NULL && strcmp(mode, "disable") == 0;
    const char *asked_by = tls_option(target);
    bool        optional = mode_of(option(all, "sslmode")) < REQUIRE;

    if (disabled)
        target->unused_option = asked_by;
    if (disabled || asked_by == NULL) {
        target->tls = mode != NULL && !optional;
        return HF_OK;
    }
    target->tls = true;
    if (check_tls_files(target, err) != HF_OK)
        return HF_EREFUSED;
    if (!optional)
        return HF_OK;
    target->raised_by = asked_by;
    return add_keyword(target, "sslmode", ca != NULL && ca[0] != '\0' ? "verify-ca" : "require", err);
}

/* Finds what libpq will verify. With sslmode=require it verifies the chain if it finds a CA's file. */
static void read_verification(hf__pg_target *target, const PQconninfoOption *all)
{
    const char *name = value_of(target, "sslmode"), *ca = option(all, "sslrootcert");
    int         mode = mode_of(name != NULL && name[0] != '\0' ? name : option(all, "sslmode"));

    if (mode == REQUIRE)
        target->verify = (ca[0] != '\0' ? access(ca, F_OK) == 0 : has_own_ca()) ? HF__VERIFY_CA : HF__VERIFY_NONE;
    else if (mode == VERIFY_CA)
        target->verify = HF__VERIFY_CA;
}

/* sslrootcert=system stands for OpenSSL's defaults. It implies verify-full; libpq refuses any other mode with it. */
static int find_system_cas(hf__pg_target *target, const PQconninfoOption *all, hf_error *err)
{
    const char *mode = value_of(target, "sslmode"), *bundle = hf__db_overlooked_bundle();
    int         status;

    if (bundle == NULL || strcmp(option(all, "sslrootcert"), "system") != 0 ||
        mode_of(mode != NULL && mode[0] != '\0' ? mode : option(all, "sslmode")) != VERIFY_FULL)
        return HF_OK;
    status = add_keyword(target, "sslmode", "verify-full", err);
    return status == HF_OK ? add_keyword(target, "sslrootcert", bundle, err) : status;
}

/* libpq applies this option only when it blocks. */
static int read_connect_timeout(hf__pg_target *target, const PQconninfoOption *all, hf_error *err)
{
    const char *text = option(all, "connect_timeout");
    char       *end;
    long long   seconds = strtoll(text, &end, 10);

    if (target->connect_timeout_ms != 0 && value_of(target, "connect_timeout") != NULL)
        return hf__url_refuse_conflict("connect-timeout", "connect_timeout", err);
    if (target->connect_timeout_ms != 0)
        return HF_OK;
    if (end[strspn(end, " s")] == '\0' && seconds <= INT32_MAX)
        target->connect_timeout_ms = seconds > 0 ? seconds * 1000 : 0;
    else if (!hf__duration_parse(text, 1000, &target->connect_timeout_ms) ||
             target->connect_timeout_ms / 1000 > INT32_MAX)
        return hf__fail(err, HF_EINVALID, "connect_timeout=%s is not a number of seconds, nor a time like 500ms", text);
    return HF_OK;
}

/* Copies item `number` (from 0) of a comma-separated list. The caller frees it. */
static char *item(const char *list, int number)
{
    for (; number > 0 && *list != '\0'; number--)
        list += strcspn(list, ",") + (list[strcspn(list, ",")] != '\0');
    return strndup(list, strcspn(list, ","));
}

static int length(const char *list)
{
    int count = 1;

    for (; *list != '\0'; list++)
        count += *list == ',';
    return count;
}

static int split_hosts(hf__pg_target *target, const PQconninfoOption *all, hf_error *err)
{
    const char *names = option(all, "host"), *addresses = option(all, "hostaddr"), *ports = option(all, "port");
    int         count = length(addresses[0] != '\0' ? addresses : names);

    if (count > HF__PG_HOSTS_MAX || (length(ports) != 1 && length(ports) != count) ||
        (names[0] != '\0' && length(names) != count))
        return hf__fail(err, HF_EINVALID, "a postgresql: URL takes at most %d hosts, with one port each or one for all",
                        HF__PG_HOSTS_MAX);
    for (int i = 0; i < count; i++) {
        char *name = item(names, i), *address = item(addresses, i);
        char *port = item(ports, length(ports) == 1 ? 0 : i);
        target->hosts[i].name = name;
        target->addresses[i] = address;
        target->ports[i] = port;
        target->host_count++;
        if (name == NULL || address == NULL || port == NULL)
            return hf__url_no_memory(err);
        target->hosts[i].resolve = address[0] == '\0' && name[0] != '\0' && name[0] != '/' && name[0] != '@';
    }
    return HF_OK;
}

/* The options that libpq derives from the URL, a service file and the environment. libpq exposes them only on a
 * connection, so this starts one with an invalid option value, which makes libpq stop before it connects. */
static int read_options(hf__pg_target *target, int64_t timeout_ms, PQconninfoOption **all, hf_error *err)
{
    const hf__patience patience = hf__patience_start(timeout_ms, HF_NEVER_US, 0);
    int                count = target->count;
    PGconn            *conn;

    target->keywords[count] = (char *)"channel_binding";
    target->values[count] = (char *)"none of them";
    int status = hf__pg_connect_start(&conn, (const char *const *)target->keywords, (const char *const *)target->values,
                                      &patience, target->url, err);
    target->keywords[count] = target->values[count] = NULL;
    if (status != HF_OK)
        return status;
    *all = PQconninfo(conn);
    hf__pg_finish(conn);
    return *all != NULL ? HF_OK : hf__url_no_memory(err);
}

static int resolve_options(hf__pg_target *target, int64_t timeout_ms, hf_error *err)
{
    PQconninfoOption *all = NULL;
    int               status = read_options(target, timeout_ms, &all, err);

    if (status == HF_OK)
        status = split_hosts(target, all, err);
    if (status == HF_OK)
        status = add_defaults(target, all, err);
    if (status == HF_OK)
        status = choose_tls(target, all, err);
    if (status == HF_OK)
        read_verification(target, all);
    if (status == HF_OK)
        status = find_system_cas(target, all, err);
    if (status == HF_OK)
        status = read_connect_timeout(target, all, err);
    PQconninfoFree(all);
    return status;
}

int hf__pg_target_open(hf__pg_target *target, const hf_url *url, hf__pg_use use, int64_t timeout_ms, hf_error *err)
{
    const char *database = url->path != NULL && url->path[0] == '/' ? url->path + 1 : url->path;
    int         status;

    memset(target, 0, sizeof *target);
    target->use = use;
    target->create = target->notifications = true;
    target->connections = HF__POOL_SIZE;
    target->url = strdup(url->text);
    status = target->url != NULL ? HF_OK : hf__url_no_memory(err);
    if (status == HF_OK && url->host != NULL)
        status = add_hosts(target, url->host, err);
    if (status == HF_OK && url->user != NULL)
        status = add_keyword(target, "user", url->user, err);
    if (status == HF_OK && url->password != NULL)
        status = add_keyword(target, "password", url->password, err);
    if (status == HF_OK && database != NULL && database[0] != '\0')
        status = add_keyword(target, "dbname", database, err);
    if (status == HF_OK) /* parameters override the other parts, as in libpq */
        status = add_params(target, url, err);
    if (status == HF_OK)
        status = resolve_options(target, timeout_ms, err);
    if (status != HF_OK)
        hf__pg_target_close(target);
    return status;
}

void hf__pg_target_close(hf__pg_target *target)
{
    for (int i = 0; i < target->count; i++) {
        if (target->values[i] != NULL)
            explicit_bzero(target->values[i], strlen(target->values[i]));
        free(target->keywords[i]);
        free(target->values[i]);
    }
    for (int i = 0; i < target->host_count; i++) {
        free(target->hosts[i].name);
        free(target->ports[i]);
        free(target->addresses[i]);
    }
    hf__login_finish(&target->login);
    free(target->search_path);
    free(target->database);
    free(target->url);
    memset(target, 0, sizeof *target);
}

bool hf__pg_options_have_path(const hf__pg_target *target)
{
    const char *settings = value_of(target, "options");

    return settings != NULL && strcasestr(settings, "search_path") != NULL;
}
