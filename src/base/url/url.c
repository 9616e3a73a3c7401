/* SPDX-License-Identifier: MIT */
/*
 * Parses store URLs with liburiparser. RFC 3986 allows only one host, so the authority is cut out first. A list of
 * hosts ("redlock://h1:6379,h2:6379/0") is kept as written, for the store to split.
 */
#include "base/url/url.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uriparser/Uri.h>

#include "base/error.h"

/* The URL, split before liburiparser sees it. */
typedef struct url_parts {
    char rest[HF__URL_MAX + 8]; /* the URL with "h" in place of its authority */
    char user_info[HF__URL_MAX];
    char hosts[HF__URL_MAX];
    bool has_authority, has_user;
} url_parts;

static void copy_span(char *to, const char *from, size_t len)
{
    memcpy(to, from, len);
    to[len] = '\0';
}

static void split_text(url_parts *parts, const char *text)
{
    const char *mark = strstr(text, "://");
    const char *authority, *host, *end;

    memset(parts, 0, sizeof *parts);
    if (mark == NULL || strcspn(text, ":/?#") != (size_t)(mark - text)) {
        strcpy(parts->rest, text);
        return;
    }
    authority = mark + 3;
    end = authority + strcspn(authority, "/?#");
    host = authority;
    for (const char *p = authority; p < end; p++)
        if (*p == '@')
            host = p + 1;
    parts->has_authority = true;
    parts->has_user = host != authority;
    if (parts->has_user)
        copy_span(parts->user_info, authority, (size_t)(host - 1 - authority));
    copy_span(parts->hosts, host, (size_t)(end - host));
    snprintf(parts->rest, sizeof parts->rest, "%.*sh%s", (int)(authority - text), text, end);
}

static char *decoded(const char *text, size_t len)
{
    char *copy = strndup(text, len);

    if (copy != NULL)
        uriUnescapeInPlaceA(copy);
    return copy;
}

static bool parse_user_info(hf_url *url, const url_parts *parts)
{
    const char *colon = strchr(parts->user_info, ':');
    size_t      user_len = colon != NULL ? (size_t)(colon - parts->user_info) : strlen(parts->user_info);

    if (!parts->has_user)
        return true;
    if (user_len > 0 && (url->user = decoded(parts->user_info, user_len)) == NULL)
        return false;
    return colon == NULL || (url->password = decoded(colon + 1, strlen(colon + 1))) != NULL;
}

static bool parse_path(hf_url *url, const UriUriA *uri, bool has_authority)
{
    size_t len = 2;
    char  *path;

    for (UriPathSegmentA *s = uri->pathHead; s != NULL; s = s->next)
        len += (size_t)(s->text.afterLast - s->text.first) + 1;
    path = calloc(1, len);
    if (path == NULL)
        return false;
    if (uri->absolutePath || (has_authority && uri->pathHead != NULL))
        strcat(path, "/");
    for (UriPathSegmentA *s = uri->pathHead; s != NULL; s = s->next) {
        strncat(path, s->text.first, (size_t)(s->text.afterLast - s->text.first));
        if (s->next != NULL)
            strcat(path, "/");
    }
    uriUnescapeInPlaceA(path);
    if (path[0] == '\0') {
        free(path);
        return true;
    }
    url->path = path;
    return true;
}

/* A "+" is not decoded as a space, because passwords and file paths contain it. */
static bool parse_params(hf_url *url, const UriUriA *uri)
{
    UriQueryListA *list = NULL;
    int            count = 0;
    hf_url_param  *params;
    size_t         i = 0;

    if (uri->query.first == NULL || uri->query.first == uri->query.afterLast)
        return true;
    if (uriDissectQueryMallocExA(&list, &count, uri->query.first, uri->query.afterLast, URI_FALSE, URI_BR_DONT_TOUCH) !=
        URI_SUCCESS)
        return false;
    params = calloc((size_t)count, sizeof *params);
    url->params = params;
    for (UriQueryListA *q = list; params != NULL && q != NULL; q = q->next, i++) {
        params[i].key = strdup(q->key);
        params[i].value = strdup(q->value != NULL ? q->value : "");
        url->param_count = i + 1;
        if (params[i].key == NULL || params[i].value == NULL)
            break;
    }
    uriFreeQueryListA(list);
    return params != NULL && i == (size_t)count;
}

static void drop_separators(char *name)
{
    char *to = name;

    for (; *name != '\0'; name++)
        if (*name != '-' && *name != '_')
            *to++ = *name;
    *to = '\0';
}

/* Returns true if the parameter's decoded name suggests that its value holds a secret. */
static bool is_secret(const char *key, size_t len)
{
    static const char *const words[] = {"pass", "pwd", "secret", "token"};
    char                    *plain = decoded(key, len);
    bool                     secret;

    if (plain == NULL)
        return true;
    drop_separators(plain);
    secret = strcmp(plain + strspn(plain, "?"), "server") == 0; /* a nested URL may have a password */
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        secret = secret || strcasestr(plain, words[i]) != NULL;
    free(plain);
    return secret;
}

/* Whether the text has something like ";password=", which was meant as an option of its own. */
static bool has_stray_password(const char *text, size_t len)
{
    const char *end = text + len, *name = NULL;

    for (; text < end; text++) {
        if (strchr("&;?, ", *text) != NULL)
            name = text + 1;
        else if (*text == '=' && name != NULL && is_secret(name, (size_t)(text - name)))
            return true;
        else if (*text == '=')
            name = NULL;
    }
    return false;
}

/* Appends the query, with "***" in place of secrets. `to` must hold twice the query's length. */
static void append_query(char *to, const char *query)
{
    to += strlen(to);
    while (*query != '\0') {
        size_t len = strcspn(query, "&");
        size_t key_len = strcspn(query, "=&");
        bool   secret =
            key_len < len && (is_secret(query, key_len) || has_stray_password(query + key_len, len - key_len));
        to += sprintf(to, "%.*s%s", (int)(secret ? key_len + 1 : len), query, secret ? "***" : "");
        query += len;
        if (*query == '&')
            *to++ = *query++;
        *to = '\0';
    }
}

/* Returns the URL for display, with "***" in place of the password and of secret parameters. */
static char *redacted_text(const hf_url *url, const url_parts *parts, const char *text)
{
    char        redacted[3 * HF__URL_MAX];
    const char *rest = parts->has_authority ? parts->rest + strlen(url->scheme) + 3 + 1 : text;
    int         path_len = (int)strcspn(rest, "?");
    const char *query = rest + path_len;
    int         user_len = (int)strcspn(parts->user_info, ":");

    if (!parts->has_authority)
        snprintf(redacted, sizeof redacted, "%.*s", path_len, rest);
    else
        snprintf(redacted, sizeof redacted, "%s://%.*s%s%s%s%.*s", url->scheme, user_len, parts->user_info,
                 url->password != NULL ? ":***" : "", parts->has_user ? "@" : "", parts->hosts, path_len, rest);
    append_query(redacted, query);
    return strdup(redacted);
}

static int fill(hf_url *url, const UriUriA *uri, const url_parts *parts, const char *text, hf_error *err)
{
    bool ok;

    url->scheme = strndup(uri->scheme.first, (size_t)(uri->scheme.afterLast - uri->scheme.first));
    ok = url->scheme != NULL && parse_user_info(url, parts);
    if (ok && parts->has_authority && parts->hosts[0] != '\0')
        ok = (url->host = decoded(parts->hosts, strlen(parts->hosts))) != NULL;
    ok = ok && parse_path(url, uri, parts->has_authority) && parse_params(url, uri);
    ok = ok && (url->text = redacted_text(url, parts, text)) != NULL;
    if (ok)
        return HF_OK;
    hf__url_finish(url);
    return hf__url_no_memory(err);
}

/* ":pa/ss@host": a '/' or '?' in a password ends the authority, and the rest of the password looks like a path or an
 * option. It must not be shown as one. */
int hf__url_refuse_cut_password(hf_error *err)
{
    return hf__fail(err, HF_EINVALID,
                    "the store URL has an '@' after a '/' or '?'; in a password write '/' as %%2F and '?' as %%3F");
}

int hf__url_refuse_conflict(const char *key, const char *other, hf_error *err)
{
    if (strcmp(key, other) == 0)
        return hf__fail(err, HF_EINVALID, "the store URL gives the option \"%.60s\" different values; keep one", key);
    return hf__fail(err, HF_EINVALID,
                    "the options \"%.60s\" and \"%.60s\" of the store URL contradict each other; keep one", key, other);
}

static bool has_cut_password(const url_parts *parts)
{
    const char *port = strrchr(parts->hosts, ':');

    if (!parts->has_authority || parts->has_user || port == NULL || strchr(port, ']') != NULL)
        return false;
    return port[1 + strspn(port + 1, "0123456789")] != '\0' && strchr(parts->rest, '@') != NULL;
}

int hf__url_parse(hf_url *url, const char *text, hf_error *err)
{
    url_parts   parts;
    UriUriA     uri;
    const char *at = NULL;
    int         status;

    memset(url, 0, sizeof *url);
    if (strlen(text) >= HF__URL_MAX)
        return hf__fail(err, HF_EINVALID, "the store URL is longer than %d bytes", HF__URL_MAX - 1);
    if (strstr(text, "%00") != NULL)
        return hf__fail(err, HF_EINVALID,
                        "the store URL has a NUL byte (%%00) in it, which would cut off what follows");
    if (strchr(text, '#') != NULL)
        return hf__fail(err, HF_EINVALID,
                        "the store URL has a '#' in it, which would cut off what follows; write it as %%23");
    split_text(&parts, text);
    if (has_cut_password(&parts))
        return hf__url_refuse_cut_password(err);
    status = uriParseSingleUriA(&uri, parts.rest, &at);
    if (status == URI_ERROR_MALLOC)
        return hf__url_no_memory(err);
    if (status != URI_SUCCESS && at != NULL && *at == '\\')
        return hf__fail(err, HF_EINVALID,
                        "the store URL is malformed: it has a backslash (write a path with /, or a backslash as %%5C)");
    if (status != URI_SUCCESS)
        return hf__fail(err, HF_EINVALID,
                        "the store URL is malformed%s (write special characters as %%XX, a space as %%20)",
                        at == NULL || *at == '\0' ? " at its end" : "");
    if (uri.scheme.first == NULL) {
        uriFreeUriMembersA(&uri);
        return hf__fail(err, HF_EINVALID, "the store URL has no scheme; write it like sqlite:///var/lib/app/locks.db");
    }
    status = fill(url, &uri, &parts, text, err);
    uriFreeUriMembersA(&uri);
    return status;
}

static void wipe_free(const char *secret)
{
    if (secret != NULL)
        explicit_bzero((char *)secret, strlen(secret));
    free((char *)secret);
}

void hf__url_finish(hf_url *url)
{
    for (size_t i = 0; i < url->param_count; i++) {
        free((char *)url->params[i].key);
        wipe_free(url->params[i].value);
    }
    free((hf_url_param *)url->params);
    free((char *)url->text);
    free((char *)url->scheme);
    free((char *)url->user);
    wipe_free(url->password);
    free((char *)url->host);
    free((char *)url->path);
    memset(url, 0, sizeof *url);
}

const char *hf__url_param(const hf_url *url, const char *key)
{
    for (size_t i = 0; i < url->param_count; i++)
        if (strcmp(url->params[i].key, key) == 0)
            return url->params[i].value;
    return NULL;
}

static bool has_char(const char *part, char c)
{
    return part != NULL && strchr(part, c) != NULL;
}

/* Whether the login has a wrong separator, or a password has an unescaped one. The parser has then misread it. */
static bool has_stray_login(const hf_url *url)
{
    char shown[HF__URL_MAX];
    int  len = snprintf(shown, sizeof shown, "%.*s", (int)strcspn(url->text, "?"), url->text);

    if (url->host != NULL && !has_char(url->path, '@') && !has_char(url->user, ';'))
        return false;
    return strncmp(hf_redact_url(shown, sizeof shown), url->text, (size_t)len) != 0;
}

bool hf__url_has_stray_password(const hf_url *url)
{
    const char *const parts[] = {url->user, url->host, url->path};

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        if (parts[i] != NULL && has_stray_password(parts[i], strlen(parts[i])))
            return true;
    for (size_t i = 0; i < url->param_count; i++) {
        const char *key = url->params[i].key, *value = url->params[i].value;
        if (!is_secret(key, strlen(key)) && has_stray_password(value, strlen(value)))
            return true;
    }
    return has_stray_login(url);
}

void hf__url_remove_param(hf_url *url, const char *key)
{
    hf_url_param *params = (hf_url_param *)url->params;

    for (size_t i = 0; i < url->param_count; i++) {
        if (strcmp(params[i].key, key) != 0)
            continue;
        free((char *)params[i].key);
        wipe_free(params[i].value);
        memmove(&params[i], &params[i + 1], (--url->param_count - i) * sizeof *params);
        return;
    }
}

int hf__url_no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store URL");
}
