/* SPDX-License-Identifier: MIT */
/*
 * The network between groups of clients and the Redlock servers. Each link can be cut in either direction.
 *
 * If network namespaces are available (lib/netbox.h), each group and each server is a host. Otherwise each link is a
 * proxy that holds back the traffic. Proxies are less realistic: a client can still connect over a cut link, and the
 * held traffic arrives when the link is healed.
 */
#ifndef HF_TORTURE_REDLOCK_LINKS_H
#define HF_TORTURE_REDLOCK_LINKS_H

#include <stdint.h>

#include "lib/redis_set.h"

#define LINKS_GROUPS 8

typedef struct links links;

/* Call this before the servers start, while the process is single-threaded. `proxies` rules out namespaces. */
links *links_begin(int servers, bool proxies);
void   links_end(links *l);

bool links_are_real(const links *l);
int  links_groups(const links *l);

/* The first prepares the servers' setup. The second connects the links to the started servers. */
void links_setup(const links *l, redis_set_setup *setup);
void links_attach(links *l, redis_set *set);

const char *links_hosts(const links *l, int group); /* the servers' addresses for this group: "h1:1,h2:2" */
const char *links_path(const links *l, int group);  /* the path of the group's namespace, or NULL */

/* Sets the directions in which a link is cut (0: none). links_apply() applies the changes. */
enum { LINKS_UP = 1 /* to the server */, LINKS_DOWN = 2 /* to the clients */ };
void links_cut(links *l, int group, int server, int ways);
void links_apply(links *l);

#endif
