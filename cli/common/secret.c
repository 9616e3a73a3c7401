/* SPDX-License-Identifier: MIT */
/*
 * A password can be in the userinfo (user:password@host), in a parameter whose name ends in "password", or in a
 * nested URL (server=). It is removed in place, because the kernel exposes that very memory as /proc/PID/cmdline and
 * /proc/PID/environ. The freed bytes are zeroed.
 */
#include "common/secret.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Removes [from, to) from the string and zeroes the freed bytes at its end. */
static void cut(char *from, char *to)
{
    size_t length = strlen(to);

    memmove(from, to, length);
    memset(from + length, 0, (size_t)(to - from));
}

/* Returns the '@' that ends the userinfo, or NULL. Sets *colon to the ':' before the password, or NULL. */
static char *find_userinfo(char *url, char **colon)
{
    char *authority = strstr(url, "://");

    if (authority == NULL)
        return NULL;
    authority += 3;
    char *end = authority + strcspn(authority, "/?#");
    char *at = memrchr(authority, '@', (size_t)(end - authority));
    *colon = at != NULL ? memchr(authority, ':', (size_t)(at - authority)) : NULL;
    return at;
}

/* server= counts as a secret because its value is a URL, which may contain a password. */
static bool is_secret(const char *name, size_t length)
{
    static const char word[] = "password", url[] = "server";
    const size_t      word_length = sizeof(word) - 1;

    if (length >= word_length && memcmp(name + length - word_length, word, word_length) == 0)
        return true;
    return length == sizeof(url) - 1 && memcmp(name, url, length) == 0;
}

/* Returns the value of the next secret parameter after `at`, or NULL. */
static char *next_secret(char *at)
{
    while (at != NULL) {
        char  *name = at + 1;
        size_t end = strcspn(name, "=&#");
        if (name[end] == '=' && is_secret(name, end))
            return name + end + 1;
        at = strchr(name, '&');
    }
    return NULL;
}

char *secret_take(char *url)
{
    char *copy = strdup(url), *colon = NULL, *at = find_userinfo(url, &colon);

    if (colon != NULL)
        cut(colon, at);
    for (char *value = next_secret(strchr(url, '?')); value != NULL; value = next_secret(strchr(value, '&')))
        cut(value, value + strcspn(value, "&#"));
    return copy;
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
    char *colon = NULL, *value;

    if (getenv("HOLDFAST_NAME") == NULL)
        return false;
    for (size_t i = 0; i < VARIABLES; i++) {
        const char *password = getenv(variables[i]);
        if (password != NULL && *password == '\0')
            return true;
    }
    if (url == NULL)
        return false;
    value = next_secret(strchr(url, '?'));
    return (find_userinfo(url, &colon) != NULL && colon == NULL) || (value != NULL && strcspn(value, "&#") == 0);
}

char *secret_append_parameter(char *url, const char *parameter)
{
    const char *base = url != NULL && *url != '\0' ? url : "sqlite:";
    char       *with;

    if (asprintf(&with, "%s%c%s", base, strchr(base, '?') != NULL ? '&' : '?', parameter) < 0)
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
