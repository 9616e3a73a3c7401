/* SPDX-License-Identifier: MIT */
/*
 * A password can be in the userinfo (user:password@host), in a parameter whose name ends in "password", in a nested
 * URL (server=), or in a connection string: "host:6380,password=", "user:password@tcp(host)/db" or "dbname=db
 * password=". It is removed in place, because the kernel exposes that very memory as /proc/PID/cmdline and
 * /proc/PID/environ. The freed bytes are zeroed.
 */
#include "common/secret.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/hex.h"

#include <holdfast.h>

#define BLANKS " \t\r\n"
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* Removes [from, to) from the string and zeroes the freed bytes at its end. */
static void cut(char *from, char *to)
{
    size_t length = strlen(to);

    memmove(from, to, length);
    memset(from + length, 0, (size_t)(to - from));
}

static bool has_scheme_without_host(const char *url)
{
    static const char *const starts[] = {"sqlite:", "sqlite3:", "sqlite+", "file:", "memory:", "jdbc:", "r2dbc:"};

    for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++)
        if (strncasecmp(url, starts[i], strlen(starts[i])) == 0)
            return true;
    return false;
}

/* Returns the '@' of "user:password@tcp(host)/db" or "user:password@/db", as Go's MySQL driver has them, or NULL. */
static char *find_go_login(char *url)
{
    url += strspn(url, BLANKS "\"'");
    size_t user = strcspn(url, ":@");
    char  *found = NULL;

    if (url[user] == '\0' || strncmp(url + user, "://", 3) == 0 || has_scheme_without_host(url))
        return NULL;
    for (char *at = strchr(url, '@'); at != NULL; at = strchr(at + 1, '@')) {
        bool has_address = at[1 + strspn(at + 1, WORD)] == '(' && strstr(at, ")/") != NULL;
        bool lacks_address = at[1] == '/' && url[user + 1] != '/' && memchr(url, ',', (size_t)(at - url)) == NULL;
        if (has_address || lacks_address)
            found = at;
    }
    return found;
}

/* Returns the '@' that ends the userinfo, or NULL. Sets *colon to the ':' before the password, or NULL. */
static char *find_userinfo(char *url, char **colon)
{
    char *authority = strstr(url, "://"), *login = find_go_login(url);

    if (login != NULL) {
        *colon = memchr(url, ':', (size_t)(login - url));
        return login;
    }
    if (authority == NULL)
        return NULL;
    authority += 3;
    char *end = authority + strcspn(authority, "/?#");
    char *at = memrchr(authority, '@', (size_t)(end - authority));
    *colon = at != NULL ? memchr(authority, ':', (size_t)(at - authority)) : NULL;
    return at;
}

/* Where the URL ends, before the blanks and the closing quote that a .env file may add. */
static size_t bare_length(const char *url)
{
    const char *first = url + strspn(url, BLANKS), *end = url + strlen(url);

    while (end > first && strchr(BLANKS, end[-1]) != NULL)
        end--;
    if (end > first + 1 && (*first == '"' || *first == '\'') && end[-1] == *first)
        end--;
    while (end > first && strchr(BLANKS, end[-1]) != NULL)
        end--;
    return (size_t)(end - url);
}

/* "host:6380,password=..." has commas where a URL has '?' and '&'. The name of a local store may contain anything. */
static bool is_connection_string(char *url)
{
    url += strspn(url, BLANKS "\"'");
    return url[strcspn(url, ",/?")] == ',' && strncmp(url, "sqlite:", 7) != 0 && strncmp(url, "memory:", 7) != 0 &&
           find_go_login(url) == NULL;
}

/* Names match as in the library: whatever their case, '-', '_' and percent-encoding. server= counts as a secret because
 * its value is a URL, which may contain a password. */
static bool is_secret(const char *name, size_t length)
{
    char   plain[sizeof("password")] = ""; /* the last letters of the name */
    size_t count = 0;

    for (size_t i = 0; i < length; i++) {
        unsigned char c = (unsigned char)name[i];
        if (c == '%' && i + 2 < length && hf__hex_read(&c, 1, name + i + 1))
            i += 2;
        if (c == '-' || c == '_' || c == ' ')
            continue;
        if (count == sizeof(plain) - 1)
            memmove(plain, plain + 1, --count);
        plain[count++] = (char)tolower(c);
    }
    return strcmp(plain, "password") == 0 || strcmp(plain, "server") == 0;
}

/* Returns the value of the next secret parameter, or NULL, and sets *end to its end. *end is NULL at first. */
static char *next_secret(char *url, char **end)
{
    bool  commas = is_connection_string(url);
    char *last = url + bare_length(url);
    char *at = *end == NULL ? strchr(url, commas ? ',' : '?') : strchr(*end, commas ? ',' : '&');

    for (; at != NULL; at = strchr(at + 1, commas ? ',' : '&')) {
        char  *name = at + 1;
        size_t length = strcspn(name, commas ? "=," : "=&#");
        if (name[length] != '=' || !is_secret(name, length))
            continue;
        *end = name + length + strcspn(name + length, commas ? "," : "&#");
        *end = *end < last ? *end : last;
        return name + length + 1;
    }
    return NULL;
}

/* Returns the value of the libpq pair that begins here, as in "dbname = shop", or NULL. */
static char *value_of_pair(char *pair)
{
    size_t key = strspn(pair, WORD);
    char  *equals = pair + key + strspn(pair + key, BLANKS);

    return key > 0 && *equals == '=' ? equals + 1 + strspn(equals + 1, BLANKS) : NULL;
}

static char *end_of_value(char *value, const char *last)
{
    bool  is_quoted = *value == '\'';
    char *at = value + is_quoted;

    while (at < last && strchr(is_quoted ? "'" : BLANKS, *at) == NULL)
        at += *at == '\\' && at + 1 < last ? 2 : 1;
    return at + (is_quoted && at < last);
}

static char *first_pair(char *url)
{
    char *pair = url + strspn(url, BLANKS "\"'");

    return value_of_pair(pair) != NULL ? pair : NULL;
}

/* A secret goes with its key, because an empty value would take in the next pair. */
static void cut_secret_pairs(char *url)
{
    char *pair = first_pair(url);

    for (char *value; (value = value_of_pair(pair)) != NULL; pair += strspn(pair, BLANKS)) {
        char *end = end_of_value(value, url + bare_length(url));
        if (is_secret(pair, strspn(pair, WORD)))
            cut(pair, end);
        else
            pair = end;
    }
}

char *secret_take(char *url)
{
    char *copy = strdup(url), *colon = NULL, *end = NULL;

    if (first_pair(url) != NULL)
        cut_secret_pairs(url);
    char *at = find_userinfo(url, &colon);
    if (colon != NULL)
        cut(colon, at);
    for (char *value; (value = next_secret(url, &end)) != NULL; end = value)
        cut(value, end);
    return copy;
}

void secret_remove(char *url)
{
    char   shown[2 * HF_URL_SIZE];
    size_t length = strlen(url);

    snprintf(shown, sizeof(shown), "%s", url);
    secret_free(secret_take(hf_redact_url(shown, sizeof(shown))));
    explicit_bzero(url, length);
    memcpy(url, shown, strnlen(shown, length));
}

bool secret_is_in(const char *url)
{
    char shown[2 * HF_URL_SIZE];

    snprintf(shown, sizeof(shown), "%s", url);
    return strcmp(hf_redact_url(shown, sizeof(shown)), url) != 0;
}

char *secret_take_environment(void)
{
    char *url = getenv("HOLDFAST_STORE");

    return url != NULL ? secret_take(url) : NULL;
}

static const char *const variables[] = {"HOLDFAST_REDIS_PASSWORD", "HOLDFAST_SENTINEL_PASSWORD"};

#define VARIABLES (sizeof(variables) / sizeof(variables[0]))

void secret_wipe_environment(void)
{
    for (size_t i = 0; i < VARIABLES; i++) {
        char *password = getenv(variables[i]);
        if (password != NULL)
            explicit_bzero(password, strlen(password));
    }
}

bool secret_was_removed(char *url)
{
    char *colon = NULL, *end = NULL, *value;

    if (getenv("HOLDFAST_NAME") == NULL)
        return false;
    for (size_t i = 0; i < VARIABLES; i++) {
        const char *password = getenv(variables[i]);
        if (password != NULL && *password == '\0')
            return true;
    }
    if (url == NULL)
        return false;
    if (first_pair(url) != NULL)
        return strstr(url, "password") == NULL;
    value = next_secret(url, &end);
    return (find_userinfo(url, &colon) != NULL && colon == NULL) || (value != NULL && value == end);
}

static const char *next_separator(char *url)
{
    const char *login = find_go_login(url);

    if (first_pair(url) != NULL)
        return " ";
    if (is_connection_string(url))
        return ",";
    return strchr(login != NULL ? login : url, '?') != NULL ? "&" : "?";
}

char *secret_append_parameter(char *url, const char *parameter)
{
    const char *separator = next_separator(url);
    int         length = (int)bare_length(url);
    char       *with;

    if (asprintf(&with, "%.*s%s%s%s", length, url, separator, parameter, url + length) < 0)
        with = NULL;
    secret_free(url);
    return with;
}

void secret_free(char *url)
{
    if (url == NULL)
        return;
    explicit_bzero(url, strlen(url));
    free(url);
}
