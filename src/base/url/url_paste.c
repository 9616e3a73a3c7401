/* SPDX-License-Identifier: MIT */
/* See url_paste.h. The text may hold a password anywhere, so no message quotes it. */
#include "base/url/url_paste.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/error.h"
#include "base/unicode.h"
#include "base/url/driver_strings.h"
#include "base/url/url.h"
#include "base/url/url_options.h"

#define BLANKS " \t\r\n"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define UNSAFE "\"<>[\\]^`{|}" /* other parsers allow these in a query, and none of them has a meaning there */
#define GO_WRAPPER "mysql://"
#define SCHEME_SIZE 48

/* The rewritten URL. What does not fit is dropped, and hf__url_parse() then refuses the URL as too long. */
typedef struct output {
    char   text[HF__URL_MAX + 1];
    size_t len;
} output;

/* The first match counts. A name that ends with '+' stands for that database with any driver, as SQLAlchemy has it. */
static const struct {
    const char *ours, *theirs[10];
} aliases[] = {
    {"postgresql", {"postgresql", "postgresql+", "postgres", "postgres+", "pgsql", "psql", "postgis", "timescale"}},
    {"mysql", {"mysql", "mysql+", "mysql2", "mariadb", "mariadb+", "trilogy", "mysqlgis", "mysql-connector"}},
    {"redis", {"valkey"}},
    {"rediss", {"valkeys", "redis+ssl", "redis+tls"}},
    {"redis+unix", {"redis+socket", "redis-socket", "valkey+socket", "valkey+unix", "unix"}},
    {"redis-sentinel", {"redis+sentinel", "valkey+sentinel"}},
    {"rediss-sentinel", {"rediss+sentinel", "valkeys+sentinel"}},
    {"redis-cluster", {"redis+cluster", "valkey+cluster"}},
    {"rediss-cluster", {"rediss+cluster", "valkeys+cluster"}},
    {"sqlite", {"sqlite", "sqlite+", "sqlite3", "file"}},
    {"zookeeper", {"zk"}},
};

/* They precede a whole URL, in Java and in Celery. The first match counts. */
static const char *const wrappers[] = {
    "jdbc:aws-wrapper:", "jdbc:p6spy:", "jdbc:otel:", "jdbc:", "r2dbc:pool:", "r2dbc:", "db+", "sqla+"};

static const struct {
    const char *start, *why;
} refusals[] = {
    {"sentinel://", "is Celery's, which leaves out the master's name; write redis-sentinel://host1,host2/MASTER"},
    {"prisma://", "names Prisma's HTTP proxy; give the database's own postgresql:// or mysql:// URL"},
    {"prisma+", "names Prisma's HTTP proxy; give the database's own postgresql:// URL"},
    {"http://", "names a web server; write the store's own scheme, such as redis:// or etcd://"},
    {"https://", "names a web server; write the store's own scheme, such as rediss:// or etcds://"},
    {"sqlite+pysqlcipher:", "names an encrypted database, which Holdfast cannot open; name another file by sqlite:"},
    {"$", "begins with '$': a variable was not expanded"},
    {"\"", "has a quote at its beginning and none at its end"},
    {"'", "has a quote at its beginning and none at its end"},
};

static bool starts_with(const char *text, const char *start)
{
    return strncasecmp(text, start, strlen(start)) == 0;
}

static void put(output *out, const char *text)
{
    for (; *text != '\0' && out->len < HF__URL_MAX; text++)
        out->text[out->len++] = *text;
    out->text[out->len] = '\0';
}

static void put_escaped(output *out, const char *text, const char *special)
{
    for (; *text != '\0'; text++) {
        char one[4] = {*text};
        if (strchr(special, *text) != NULL)
            snprintf(one, sizeof one, "%%%02X", (unsigned char)*text);
        put(out, one);
    }
}

/* A space at either end of a path, or before something like an option, is a mistake that the parser must refuse. */
static bool is_plain_path(const char *path, size_t len)
{
    const char *space = memchr(path, ' ', len);

    return space == NULL || (space > path && path[len - 1] != ' ' && strncmp(space, " --", 3) != 0 &&
                             memchr(space, '=', len - (size_t)(space - path)) == NULL);
}

/* Returns what follows the part. A file's path comes as a shell has expanded it, as in "sqlite://$PWD/locks.db". */
static const char *put_part_until(output *out, const char *text, const char *ends, const char *special, bool is_path)
{
    size_t len = strcspn(text, ends);

    is_path = is_path && is_plain_path(text, len);
    for (size_t i = 0; i < len; i++) {
        char one[2] = {text[i]};
        put_escaped(out, one, is_path && (text[i] == ' ' || (unsigned char)text[i] > 0x7f) ? one : special);
    }
    return text + len;
}

/* `out` may already have the scheme. */
static void put_url(output *out, const char *text)
{
    text = put_part_until(out, text, ":?", "", false);
    bool has_only_path = starts_with(text, ":///") || (starts_with(text, ":/") && text[2] != '/');
    bool names_file = has_only_path || strcmp(out->text, "sqlite") == 0 || strcmp(out->text, "redis+unix") == 0;
    if (*text == ':')
        put(out, (char[]){*text++, '\0'});
    if (starts_with(text, "//")) {
        put(out, "//");
        text = put_part_until(out, text + 2, "/?", "", false);
    }
    text = put_part_until(out, text, "?", "", names_file);
    while (*text != '\0') {
        text = put_part_until(out, text, "=", UNSAFE, false);
        text = put_part_until(out, text, "&", UNSAFE, starts_with(text, "=/"));
    }
}

/* For a text in which no character has a meaning. */
static void put_encoded(output *out, const char *text)
{
    for (; *text != '\0'; text++) {
        char one[4] = {*text};
        if (strchr(LETTERS "-._", *text) == NULL)
            snprintf(one, sizeof one, "%%%02X", (unsigned char)*text);
        put(out, one);
    }
}

/* To JDBC and to Go, a '+' in the query is a space. Modifies `text`. */
static void put_form_url(output *out, char *text)
{
    output plain = {.len = 0};

    put(&plain, strsep(&text, "?"));
    for (const char *before = "?"; text != NULL; before = "%20") {
        put(&plain, before);
        put(&plain, strsep(&text, "+"));
    }
    put_url(out, plain.text);
    explicit_bzero(&plain, sizeof plain);
}

static char *trim(char *text)
{
    size_t len = strlen(text += strspn(text, BLANKS));

    while (len > 0 && strchr(BLANKS, text[len - 1]) != NULL)
        text[--len] = '\0';
    return text;
}

static bool has_comment(const char *text)
{
    return strstr(text, " #") != NULL || strstr(text, "\t#") != NULL;
}

/* `docker run --env-file` and others keep the quotes, the blanks and the CR of a line in a .env file. */
static char *unquote(char *text)
{
    size_t len = strlen(text = trim(text));

    if (len < 2 || (text[0] != '"' && text[0] != '\'') || text[len - 1] != text[0])
        return text;
    text[len - 1] = '\0';
    return trim(text + 1);
}

/* ---- Connection strings ------------------------------------------------------------------------------------------ */

/* StackExchange.Redis, as Azure shows it: "name.redis.cache.windows.net:6380,password=...,ssl=True". */
static bool is_connection_string(const char *text)
{
    size_t      len = strspn(text, LETTERS "-_.:[]");
    const char *port = memrchr(text, ':', len);

    if (len == 0 || text[len] != ',' || strchr(text, '=') == NULL)
        return false;
    return port == NULL || text[len - 1] == ']' || port + 1 + strspn(port + 1, "0123456789") == text + len;
}

static bool has_password_option(const char *text)
{
    while ((text = strchr(text, ',')) != NULL) {
        text += 1 + strspn(text + 1, BLANKS);
        if (starts_with(text, "password=") || starts_with(text, "password "))
            return true;
    }
    return false;
}

static bool has_port(const char *host)
{
    return strrchr(host, ':') != NULL && host[strlen(host) - 1] != ']';
}

/* The values are not percent-encoded, and the default port for TLS is 6380. Modifies `text`. */
static void put_connection_string(output *out, char *text)
{
    static const hf__url_option tls[] = {{"ssl", HF__IGNORED, .when = "yes"}, {NULL}};
    output                      query = {.len = 0};
    const char                 *hosts[HF__URL_MAX / 2];
    size_t                      count = 0;
    bool                        has_tls = false;

    for (char *value; (value = strsep(&text, ",")) != NULL;) {
        char *key = trim(strsep(&value, "="));
        if (value == NULL && key[0] != '\0')
            hosts[count++] = key;
        if (value == NULL)
            continue;
        value = trim(value);
        has_tls = has_tls || hf__url_option_find(tls, &(hf_url_param){key, value}) != NULL;
        put(&query, query.len == 0 ? "?" : "&");
        put_escaped(&query, key, "%&#");
        put(&query, "=");
        put_escaped(&query, value, "%&# ");
    }
    put(out, has_tls ? "rediss://" : "redis://");
    for (size_t i = 0; i < count; i++) {
        put(out, i > 0 ? "," : "");
        put(out, hosts[i]);
        put(out, has_tls && !has_port(hosts[i]) ? ":6380" : "");
    }
    put_url(out, query.text);
    explicit_bzero(&query, sizeof query);
}

/* To libpq these values mean the same in a URL's query. Modifies `text`. */
static int put_keyword_string(output *out, char *text, hf_error *err)
{
    char *key, *value;

    put(out, "postgresql:///");
    for (const char *before = "?"; hf__keyword_string_next(&text, &key, &value); before = "&") {
        put(out, before);
        put(out, key);
        put(out, "=");
        put_encoded(out, value);
    }
    if (*text == '\0')
        return HF_OK;
    return hf__fail(err, HF_EINVALID,
                    "the store's connection string is malformed; write key=value pairs between blanks, and put a value "
                    "with blanks between single quotes");
}

static void put_go_login(output *out, const hf__go_dsn *dsn, void (*put_part)(output *, const char *))
{
    if (dsn->user == NULL)
        return;
    put_part(out, dsn->user);
    if (dsn->password != NULL) {
        put(out, ":");
        put_part(out, dsn->password);
    }
    put(out, "@");
}

/* To Holdfast, localhost without a port would be the Unix socket. */
static void put_go_host(output *out, const char *address)
{
    put(out, address[0] == '\0' || address[0] == ':' ? "127.0.0.1" : "");
    put_escaped(out, address, "%/?#@");
    put(out, has_port(address) ? "" : ":3306");
}

/* golang-migrate writes "mysql://" before the string, and then has the login percent-encoded. */
static int put_go_dsn(output *out, const hf__go_dsn *dsn, bool is_encoded, hf_error *err)
{
    bool is_socket = strcmp(dsn->network, "unix") == 0, has_query = strchr(dsn->path, '?') != NULL;

    if (!is_socket && dsn->network[0] != '\0' && !hf__url_option_is(dsn->network, "tcp tcp4 tcp6"))
        return hf__fail(err, HF_EINVALID,
                        "the store's connection string names a network that only its Go program knows; write "
                        "user:password@tcp(host:port)/database, or unix(/path) for a socket");
    put(out, "mysql://");
    put_go_login(out, dsn, is_encoded ? put : put_encoded);
    if (is_socket)
        put(out, "localhost");
    else
        put_go_host(out, dsn->address);
    put(out, "/");
    put_form_url(out, dsn->path);
    if (is_socket) {
        put(out, has_query ? "&socket=" : "?socket=");
        put_encoded(out, dsn->address[0] != '\0' ? dsn->address : "/tmp/mysql.sock");
    }
    return HF_OK;
}

/* ---- Schemes ----------------------------------------------------------------------------------------------------- */

/* Returns what follows the scheme, from its ':' on, or NULL if the text has no scheme. */
static char *read_scheme(char *text, char scheme[SCHEME_SIZE])
{
    size_t len = strspn(text, LETTERS "+-._");

    if (len == 0 || len >= SCHEME_SIZE || text[len] != ':')
        return NULL;
    snprintf(scheme, SCHEME_SIZE, "%.*s", (int)len, text);
    return text + len;
}

static void lower_case(char *text)
{
    for (; *text != '\0'; text++)
        if (*text >= 'A' && *text <= 'Z')
            *text = (char)(*text - 'A' + 'a');
}

static const char *our_scheme(const char *scheme)
{
    for (size_t i = 0; i < COUNT(aliases); i++)
        for (const char *const *name = aliases[i].theirs; *name != NULL; name++)
            if ((*name)[strlen(*name) - 1] == '+' ? starts_with(scheme, *name) : strcmp(scheme, *name) == 0)
                return aliases[i].ours;
    return scheme;
}

static char *unwrap(char *text)
{
    for (size_t i = 0; i < COUNT(wrappers); i++)
        if (starts_with(text, wrappers[i]))
            return text + strlen(wrappers[i]);
    return text;
}

/* `rest` begins with the scheme's ':'. A wrong guess would open another file than the other clients do. */
static int check_file(const char *scheme, const char *rest, bool by_sqlalchemy, hf_error *err)
{
    const char *name = rest + 1 + strspn(rest + 1, "/");

    if (name[0] == '\0' || name[0] == '?' || starts_with(name, ":memory:"))
        return hf__fail(err, HF_EINVALID,
                        "the store URL names a database in memory; write memory: for locks within one process, or "
                        "sqlite:///path/to/locks.db");
    if ((by_sqlalchemy && name - rest == 4) || (strcmp(scheme, "file") == 0 && name == rest + 1))
        return hf__fail(err, HF_EINVALID,
                        "the store URL has a path that is relative to another program's folder; write the whole path, "
                        "as in sqlite:///srv/app/locks.db");
    return HF_OK;
}

/* Also refuses the lists of properties that Connector/J allows in place of a host. They may hold a password. */
static int check_jdbc(const char *rest, hf_error *err)
{
    size_t      len = strcspn(rest, "?");
    const char *at = memrchr(rest, '@', len), *host = at != NULL && strcspn(rest, "(;") >= len ? at : rest;

    if (starts_with(rest, "://") && memchr(host, '=', len - (size_t)(host - rest)) == NULL)
        return HF_OK;
    return hf__fail(err, HF_EINVALID, "write a JDBC URL like jdbc:mysql://host:port/database?user=NAME&password=...");
}

/* Returns where the query has this "key=value", or NULL. */
static char *find_option(char *rest, const char *option)
{
    for (char *at = strchr(rest, '?'); at != NULL; at = strchr(at + 1, '&'))
        if (strcspn(at + 1, "&") == strlen(option) && strncmp(at + 1, option, strlen(option)) == 0)
            return at + 1;
    return NULL;
}

/* To libpq, ssl=true means no verification. To JDBC, R2DBC and asyncpg it means full verification, unless there is an
 * sslmode=require. */
static void rename_ssl(char *rest)
{
    char *ssl;

    while (find_option(rest, "sslmode=require") == NULL && (ssl = find_option(rest, "ssl=true")) != NULL)
        memcpy(ssl, "tls", 3);
}

static int put_alias(output *out, char *text, hf_error *err)
{
    char        scheme[SCHEME_SIZE], *inner = unwrap(text), *rest = read_scheme(inner, scheme);
    bool        is_jdbc = starts_with(text, "jdbc:");
    const char *ours;

    if (rest == NULL) {
        put_url(out, text);
        return HF_OK;
    }
    lower_case(scheme);
    ours = our_scheme(scheme);
    if (strcmp(ours, "sqlite") == 0) {
        if (check_file(scheme, rest, strcspn(text, "+") < strcspn(text, ":"), err) != HF_OK)
            return HF_EINVALID;
    } else if (is_jdbc && ours != scheme) {
        if (check_jdbc(rest, err) != HF_OK)
            return HF_EINVALID;
    }
    if (strcmp(ours, "postgresql") == 0)
        rename_ssl(rest);
    put(out, ours);
    if (is_jdbc)
        put_form_url(out, rest);
    else
        put_url(out, rest);
    return HF_OK;
}

static int refuse_known_mistakes(const char *text, hf_error *err)
{
    size_t      name_len = strspn(text, LETTERS "_ ");
    const char *value = text + name_len + (text[name_len] == '=');

    if (text[0] == '\0')
        return hf__fail(err, HF_EINVALID, "the store URL has only blanks or quotes; a variable may not be set");
    for (size_t i = 0; i < COUNT(refusals); i++)
        if (starts_with(text, refusals[i].start))
            return hf__fail(err, HF_EINVALID, "the store URL %s", refusals[i].why);
    if (text[name_len] != '=')
        return HF_OK;
    if (starts_with(value + strspn(value, LETTERS "+-\"' "), "://"))
        return hf__fail(err, HF_EINVALID,
                        "the store URL begins with a variable's name; remove all up to the first '='");
    return hf__fail(err, HF_EINVALID,
                    "the store URL is a list of key=value pairs, which does not name its kind of database; write "
                    "postgresql://user:password@host:port/database, or the same with mysql://");
}

/* A user may be named like a database. But a URL or a file's name is never taken for a login. */
static bool may_be_go_dsn(char *text, bool is_ours)
{
    char        scheme[SCHEME_SIZE];
    const char *rest = read_scheme(text, scheme);

    if (is_connection_string(text) && has_password_option(text))
        return false;
    if (rest == NULL) /* a variable's name or a quote may stand before a URL */
        return strcspn(text, ":@(") < strcspn(text, "=\"'");
    if (starts_with(rest, "://") || unwrap(text) != text)
        return false;
    if (is_ours)
        return hf__url_option_is(scheme, "mysql postgres") && strchr(rest, '(') != NULL;
    lower_case(scheme);
    return strcmp(our_scheme(scheme), "sqlite") != 0;
}

/* Whether "mysql://" precedes a string with an address in parentheses. No host's name has one. */
static bool wraps_go_dsn(const char *text)
{
    const char *authority = text + strlen(GO_WRAPPER);

    if (strncmp(text, GO_WRAPPER, strlen(GO_WRAPPER)) != 0)
        return false;
    size_t      len = strcspn(authority, "/?");
    const char *at = memrchr(authority, '@', len), *host = at != NULL ? at + 1 : authority;
    return host[strspn(host, LETTERS)] == '(';
}

static int rewrite(output *out, char *text, bool (*is_store)(const char *), hf_error *err)
{
    char       scheme[SCHEME_SIZE];
    bool       is_ours = read_scheme(text, scheme) != NULL && is_store(scheme);
    hf__go_dsn dsn;

    if (hf__is_keyword_string(text))
        return put_keyword_string(out, text, err);
    if (wraps_go_dsn(text) && hf__go_dsn_split(text + strlen(GO_WRAPPER), &dsn))
        return put_go_dsn(out, &dsn, true, err);
    if (may_be_go_dsn(text, is_ours) && hf__go_dsn_split(text, &dsn))
        return put_go_dsn(out, &dsn, false, err);
    if (is_connection_string(text) && !has_comment(text) &&
        (!is_ours || strcmp(scheme, "redis") == 0)) { /* a host may be named redis */
        put_connection_string(out, text);
        return HF_OK;
    }
    if (is_ours) {
        put_url(out, text);
        return HF_OK;
    }
    if (is_store(text))
        return hf__fail(err, HF_EINVALID, "the store URL has no colon after its scheme; begin it with \"%s:\"", text);
    return refuse_known_mistakes(text, err) == HF_OK ? put_alias(out, text, err) : HF_EINVALID;
}

int hf__url_parse_pasted(hf_url *url, const char *text, bool (*is_store)(const char *scheme), hf_error *err)
{
    char   copy[HF__URL_MAX];
    output out = {.len = 0};
    int    status;

    if (strlen(text) >= sizeof copy)
        return hf__url_parse(url, text, err);
    memset(url, 0, sizeof *url);
    strcpy(copy, text);
    status = rewrite(&out, unquote(hf__skip_bom(copy)), is_store, err);
    if (status == HF_OK)
        status = hf__url_parse(url, out.text, err);
    if (status == HF_EINVALID && has_comment(text))
        hf__fail(err, status,
                 "the store URL has a comment; move it to a line of its own, or write a '#' of the URL as %%23");
    explicit_bzero(copy, sizeof copy);
    explicit_bzero(&out, sizeof out);
    return status;
}
