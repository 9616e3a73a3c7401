/* SPDX-License-Identifier: MIT */
/*
 * Private test hosts. Each host is a network namespace, and this process's new namespace routes between them. A test
 * can drop the packets from one host to another silently, as a network partition does.
 *
 * This needs ip(8) and the right to create network namespaces (root, or user namespaces). If either is missing,
 * netbox_start() prints the reason and returns NULL. Nothing stays on the machine when this process ends.
 */
#ifndef HF_TESTS_NETBOX_H
#define HF_TESTS_NETBOX_H

#include <stdbool.h>

#define NETBOX_HOSTS 32

typedef struct netbox netbox;

/* Moves the calling process, which must have one thread, into a new network namespace. */
netbox *netbox_start(int hosts);
void    netbox_end(netbox *box); /* NULL is allowed */

const char *netbox_address(const netbox *box, int host); /* "10.77.3.2" */
int         netbox_fd(const netbox *box, int host);      /* of its namespace, close-on-exec */
const char *netbox_path(const netbox *box, int host);    /* of its namespace, while this process lives */

/* netbox_cut() records that packets from one host to another are dropped, or pass again. netbox_apply() applies the
 * recorded changes. */
void netbox_cut(netbox *box, int from, int to, bool cut);
void netbox_apply(netbox *box);

#endif
