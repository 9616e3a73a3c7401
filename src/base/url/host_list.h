/* SPDX-License-Identifier: MIT */
/* The hosts of a URL: "one,two:6380,[::1]:6381". */
#ifndef HF_BASE_HOST_LIST_H
#define HF_BASE_HOST_LIST_H

#include <holdfast.h>

typedef struct hf__host_port {
    char *name; /* a host name or a numeric address; IPv6 without brackets */
    char *port;
} hf__host_port;

/* What a store allows in its list. */
typedef struct hf__host_rules {
    const char *default_port;
    size_t      max;           /* 0: no limit */
    bool        has_sockets;   /* a name may be the folder of a Unix socket, or empty, as in libpq */
    bool        has_bare_ipv6; /* "::1:2181" is an address and a port */
    bool        skips_empty;   /* an empty item is no host, so the count may be 0 */
} hf__host_rules;

/* An empty name, or a NULL list, is localhost. Call hf__host_list_free() after a failure too. */
[[nodiscard]] int hf__host_list_parse(hf__host_port **hosts, size_t *count, const char *list,
                                      const hf__host_rules *rules, hf_error *err);
void              hf__host_list_free(hf__host_port *hosts, size_t count);

constexpr size_t HF__HOST_TEXT_SIZE = 272;

/* Writes "host:port", as in a URL. */
void hf__host_text(const hf__host_port *host, char text[HF__HOST_TEXT_SIZE]);

#endif
