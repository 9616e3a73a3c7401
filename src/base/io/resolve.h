/* SPDX-License-Identifier: MIT */
/*
 * Asynchronous resolution of host names. getaddrinfo() may block for half a minute, whatever the caller's deadline.
 * So it runs on a detached thread, which the caller can abandon. fork() waits a moment for a lookup that has just
 * begun.
 */
#ifndef HF_BASE_RESOLVE_H
#define HF_BASE_RESOLVE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

struct addrinfo;

typedef struct hf__resolve hf__resolve;

/* Parses a numeric address without blocking. Returns NULL for any other host. Free the list with freeaddrinfo(). */
struct addrinfo *hf__resolve_numeric(const char *host, const char *port);

/* Starts a lookup. Returns NULL with errno set on failure. EAGAIN means that too many lookups are running. */
hf__resolve *hf__resolve_start(const char *host, const char *port);

/* Returns a descriptor that becomes readable when the lookup has finished. */
int hf__resolve_fd(const hf__resolve *resolve);

/* Returns false while the lookup runs. Otherwise the caller owns *list. If that is NULL, *error is the result of
 * getaddrinfo(). */
bool hf__resolve_take(hf__resolve *resolve, struct addrinfo **list, int *error);

/* Drops the caller's reference, whether or not the lookup has finished. NULL is allowed. */
void hf__resolve_unref(hf__resolve *resolve);

/* A blocking lookup that gives up at the deadline, or when stop_fd (0: none) is readable. Returns a list to free
 * with freeaddrinfo(), or NULL with *err filled. */
struct addrinfo *hf__resolve_until(const char *host, const char *port, int stop_fd, int64_t deadline_us, hf_error *err);

#endif
