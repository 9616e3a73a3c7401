/* SPDX-License-Identifier: MIT */
/* The hosts of a URL: "one,two:6380,[::1]:6381". */
#ifndef HF_TRANSPORT_HOST_LIST_H
#define HF_TRANSPORT_HOST_LIST_H

#include <holdfast.h>

typedef struct hf__host_port {
    char *name; /* a host name or a numeric address; IPv6 without brackets */
    char *port;
} hf__host_port;

/* An empty name, or a NULL list, is localhost. Call hf__host_list_free() after a failure too. */
int  hf__host_list_parse(hf__host_port **hosts, size_t *count, const char *list, const char *default_port,
                         hf_error *err);
void hf__host_list_free(hf__host_port *hosts, size_t count);

#endif
