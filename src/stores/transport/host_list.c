/* SPDX-License-Identifier: MIT */
/* See host_list.h. */
#include "stores/transport/host_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"

#define HOSTS_MAX 16

static int no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for the hosts of a URL");
}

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

/* Parses "name", "name:port", "[address]" or "[address]:port". Modifies `text`. */
static int parse_host(hf__host_port *host, char *text, const char *default_port, hf_error *err)
{
    const char *name = text;
    char       *port = strchr(text, ':');

    if (text[0] == '[') {
        char *end = strchr(text, ']');
        if (end == NULL || (end[1] != '\0' && end[1] != ':'))
            return hf__fail(err, HF_EINVALID, "the URL has a host without its closing \"]\"");
        name = text + 1;
        *end = '\0';
        port = end[1] == ':' ? end + 1 : NULL;
    } else if (port != NULL && strchr(port + 1, ':') != NULL) {
        return hf__fail(err, HF_EINVALID, "the URL has an IPv6 address without brackets; write it like [::1]:%s",
                        default_port);
    }
    if (port != NULL)
        *port++ = '\0';
    if (name[0] == '\0')
        name = "localhost";
    if (!is_host_name(name, strlen(name)))
        return hf__fail(err, HF_EINVALID, "the URL has a malformed host name");
    if (port != NULL && !is_port(port))
        return hf__fail(err, HF_EINVALID, "the URL has an invalid port; use a number from 1 to 65535");
    host->name = strdup(name);
    host->port = strdup(port != NULL ? port : default_port);
    return host->name != NULL && host->port != NULL ? HF_OK : no_memory(err);
}

int hf__host_list_parse(hf__host_port **hosts, size_t *count, const char *list, const char *default_port, hf_error *err)
{
    char *text = strdup(list != NULL ? list : ""), *rest = text, *one;
    int   status = HF_OK;

    *count = 0;
    *hosts = calloc(HOSTS_MAX, sizeof **hosts);
    if (text == NULL || *hosts == NULL)
        status = no_memory(err);
    while (status == HF_OK && (one = strsep(&rest, ",")) != NULL) {
        if (*count == HOSTS_MAX)
            status = hf__fail(err, HF_EINVALID, "the URL has more than %d hosts", HOSTS_MAX);
        else
            status = parse_host(&(*hosts)[(*count)++], one, default_port, err);
    }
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
