/* SPDX-License-Identifier: MIT */
/* See host_list.h. */
#include "base/url/host_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/url/url.h"

static bool is_port(const char *text)
{
    size_t digits = strspn(text, "0123456789");
    long   port = strtol(text, NULL, 10);

    return digits > 0 && digits <= 5 && text[digits] == '\0' && port >= 1 && port <= 65535;
}

static bool is_host_name(const char *text, size_t len)
{
    if (len == 0 || len > 255)
        return false;
    for (size_t i = 0; i < len; i++)
        if ((unsigned char)text[i] <= ' ' || text[i] == 0x7f || strchr("/@?#[]\\\"<>", text[i]) != NULL)
            return false;
    return true;
}

/* The path of a socket's folder may itself contain colons. */
static char *socket_port(char *text)
{
    char *colon = strrchr(text, ':');

    return colon != NULL && is_port(colon + 1) ? colon : NULL;
}

/* Splits "name", "name:port", "[address]" or "[address]:port" in place. A missing port stays NULL. */
static int split(hf__host_port *host, char *text, const hf__host_rules *rules, hf_error *err)
{
    char *colon = strchr(text, ':');

    host->name = text;
    if (text[0] == '[') {
        char *end = strchr(text, ']');
        if (end == NULL || (end[1] != '\0' && end[1] != ':'))
            return hf__fail(err, HF_EINVALID, "the URL has a host without its closing \"]\"");
        host->name = text + 1;
        *end = '\0';
        colon = end[1] == ':' ? end + 1 : NULL;
    } else if (rules->has_sockets && (text[0] == '/' || text[0] == '@')) {
        colon = socket_port(text);
    } else if (colon != NULL && strchr(colon + 1, ':') != NULL) {
        colon = rules->has_bare_ipv6 ? strrchr(text, ':') : NULL;
        if (colon == NULL)
            return hf__fail(err, HF_EINVALID, "the URL has an IPv6 address without brackets; write it like [::1]:%s",
                            rules->default_port);
    }
    if (colon != NULL) {
        *colon = '\0';
        host->port = colon + 1;
    }
    return HF_OK;
}

static int parse_host(hf__host_port *host, char *text, const hf__host_rules *rules, hf_error *err)
{
    hf__host_port given = {NULL, NULL};

    if (split(&given, text, rules, err) != HF_OK)
        return HF_EINVALID;
    if (!rules->has_sockets && given.name[0] != '\0' && !is_host_name(given.name, strlen(given.name)))
        return hf__fail(err, HF_EINVALID, "the URL has a malformed host name");
    if (given.port != NULL && !is_port(given.port) && !(rules->has_sockets && given.port[0] == '\0'))
        return hf__fail(err, HF_EINVALID, "the URL has an invalid port; use a number from 1 to 65535");
    host->name = strdup(given.name[0] != '\0' || rules->has_sockets ? given.name : "localhost");
    host->port = strdup(given.port != NULL ? given.port : rules->default_port);
    return host->name != NULL && host->port != NULL ? HF_OK : hf__url_no_memory(err);
}

/* People write "one, two". The name of a folder may end with a space. */
static char *trim(char *text)
{
    size_t len = strlen(text += strspn(text, " "));

    while (text[0] != '/' && len > 0 && text[len - 1] == ' ')
        text[--len] = '\0';
    return text;
}

static size_t count_hosts(const char *list)
{
    size_t count = 1;

    for (; list != NULL && *list != '\0'; list++)
        count += *list == ',';
    return count;
}

int hf__host_list_parse(hf__host_port **hosts, size_t *count, const char *list, const hf__host_rules *rules,
                        hf_error *err)
{
    char *text = strdup(list != NULL ? list : ""), *rest = text, *one;
    int   status = HF_OK;

    *count = 0;
    *hosts = calloc(count_hosts(list), sizeof **hosts);
    if (text == NULL || *hosts == NULL)
        status = hf__url_no_memory(err);
    else if (rules->max > 0 && count_hosts(list) > rules->max)
        status = hf__fail(err, HF_EINVALID, "the URL has more than %zu hosts", rules->max);
    while (status == HF_OK && (one = strsep(&rest, ",")) != NULL)
        if (*(one = trim(one)) != '\0' || !rules->skips_empty)
            status = parse_host(&(*hosts)[(*count)++], one, rules, err);
    free(text);
    return status;
}

void hf__host_list_free(hf__host_port *hosts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(hosts[i].name);
        free(hosts[i].port);
    }
    free(hosts);
}

void hf__host_text(const hf__host_port *host, char text[HF__HOST_TEXT_SIZE])
{
    snprintf(text, HF__HOST_TEXT_SIZE, strchr(host->name, ':') != nullptr ? "[%.255s]:%s" : "%.255s:%s", host->name,
             host->port);
}
