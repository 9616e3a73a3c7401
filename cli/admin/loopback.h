/* SPDX-License-Identifier: MIT */
/* Recognises the URL of a server that is reached only on this host. */
#ifndef CLI_LOOPBACK_H
#define CLI_LOOPBACK_H

#include <stdbool.h>

/* Whether each host of the URL is a loopback address or a Unix socket. It resolves no names. */
bool url_is_loopback(const char *url);

#endif
