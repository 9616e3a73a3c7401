/* SPDX-License-Identifier: MIT */
#include "admin/loopback.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static bool begins_with(const char *text, const char *word)
{
    return strncasecmp(text, word, strlen(word)) == 0;
}

static bool is_whole(const char *host, const char *word)
{
    return begins_with(host, word) && strchr(":,/?&", host[strlen(word)]) != NULL;
}

static bool is_loopback(const char *host)
{
    bool is_numeric = strspn(host, "0123456789.") == strcspn(host, ":,/?&");

    return (is_numeric && begins_with(host, "127.")) || is_whole(host, "localhost") || is_whole(host, "[::1]") ||
           is_whole(host, "0.0.0.0") || begins_with(host, "/") || begins_with(host, "%2F");
}

static bool are_loopback(const char *hosts, const char *end)
{
    for (const char *at = hosts; at < end; at += strcspn(at, ",") + 1)
        if (!is_loopback(at))
            return false;
    return true;
}

/* Returns the value of the option, whose name ends with '=', or NULL. */
static const char *find_option(const char *url, const char *name)
{
    for (const char *at = strchr(url, '?'); at != NULL; at = strchr(at + 1, '&'))
        if (begins_with(at + 1, name))
            return at + 1 + strlen(name);
    return NULL;
}

/* Without a host, a client connects to this machine, unless libpq finds another one in the environment. */
static bool is_default_loopback(const char *url)
{
    const char *host = getenv("PGHOST");

    if (!begins_with(url, "postgres"))
        return !begins_with(url, "kubernetes");
    if (find_option(url, "service=") != NULL || getenv("PGSERVICE") != NULL || getenv("PGHOSTADDR") != NULL)
        return false;
    return host == NULL || are_loopback(host, host + strlen(host));
}

bool url_is_loopback(const char *url)
{
    const char *hosts = url + strcspn(url, ":"), *option = find_option(url, "hostaddr=");

    if (find_option(url, "server=") != NULL) /* Redlock's further servers */
        return false;
    if (option != NULL || (option = find_option(url, "host=")) != NULL)
        return are_loopback(option, option + strcspn(option, "&"));
    if (!begins_with(hosts, "://"))
        return is_default_loopback(url);
    hosts += strlen("://");
    const char *end = hosts + strcspn(hosts, "/?"), *login_end = memrchr(hosts, '@', (size_t)(end - hosts));
    if (login_end != NULL)
        hosts = login_end + 1;
    return hosts == end || *hosts == ':' ? is_default_loopback(url) : are_loopback(hosts, end);
}
