/* SPDX-License-Identifier: MIT */
/* Clients without threads, for tests on a virtual clock. */
#ifndef HF_API_OPEN_H
#define HF_API_OPEN_H

#include <holdfast.h>

/* Like hf_open(). With `manual` the client starts no threads, and the caller steps it. */
[[nodiscard]] int hf__client_open(hf_client **client, const char *url, const hf_client_options *options, bool manual,
                                  hf_error *err);

/* Does the work that is due in a manual client. Returns the time of the next step. */
int64_t hf__client_step(hf_client *client);

#endif
