/* SPDX-License-Identifier: MIT */
/* OpenSSL frees its state when the process exits. A thread of ours that is still logging in would then crash. */
#ifndef HF_STORES_SHARED_OPENSSL_EXIT_H
#define HF_STORES_SHARED_OPENSSL_EXIT_H

/* Turns that cleanup off, unless the program has used OpenSSL before. Call it inside a fork gate, before the first use
 * of a client library that may use OpenSSL. */
void hf__openssl_keep_at_exit(void);

#endif
