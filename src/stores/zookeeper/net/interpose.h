/* SPDX-License-Identifier: MIT */
/*
 * Redirects calls that the C client makes, so that it is safe to use inside a library.
 *
 * socket(): the C client opens sockets at any time and without close-on-exec, so setting the flag afterwards would
 * race with exec. The replacement sets the flag at creation.
 *
 * getaddrinfo(): glibc's resolver has locks that a forked child could inherit in the locked state. The replacement
 * makes fork() wait.
 *
 * send(): the C client sends a request's length in a separate call, and thus a separate packet. The replacement lets
 * the kernel wait for the body.
 *
 * Its own functions and variables: the loader may have bound them to another library with the same symbols. They are
 * bound back to the C client.
 *
 * Only the C client's own global offset table is patched. Other libraries are not affected.
 */
#ifndef HF_ZOOKEEPER_NET_INTERPOSE_H
#define HF_ZOOKEEPER_NET_INTERPOSE_H

#include <netdb.h>
#include <stdbool.h>

/* Call once per process, before the first connection, with the handle from dlopen(). Returns false if some call
 * could not be redirected. */
bool hf__zk_interpose(void *library);

/* getaddrinfo(), serialized with fork(). */
int hf__zk_resolve(const char *node, const char *service, const struct addrinfo *hints, struct addrinfo **result);

#endif
