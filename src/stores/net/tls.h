/* SPDX-License-Identifier: MIT */
/*
 * TLS through OpenSSL's memory BIOs. The caller moves the bytes to and from the socket, so nothing here blocks. One
 * thread may read while another writes: an internal mutex is held only for the cryptography. The certificate chain
 * and the host name are verified unless the URL has tls-verify=. There is no fallback to plaintext.
 */
#ifndef HF_TRANSPORT_TLS_H
#define HF_TRANSPORT_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast.h>

#include "base/url/tls_config.h"

typedef struct hf__tls hf__tls;

/* The certificate must match `host`, or config->tls_name if that is set. Returns HF_OK, HF_EINVALID (a file named in
 * the URL is unusable) or HF_EEXHAUSTED. */
[[nodiscard]] int hf__tls_new(hf__tls **tls, const hf__tls_config *config, const char *host, hf_error *err);
void              hf__tls_free(hf__tls *tls); /* NULL is allowed */

/* Advances the handshake. Returns 1 when it is done, 0 if it needs data from the peer, or HF_EREFUSED. */
[[nodiscard]] int hf__tls_handshake(hf__tls *tls, const char *address, hf_error *err);

/* Passes in bytes from the socket. Returns false if out of memory. */
bool hf__tls_feed(hf__tls *tls, const void *bytes, size_t len);

/* hf__tls_read() returns the number of decrypted bytes, 0 if there are none yet, HF__TLS_END if the peer has closed,
 * or a negative status. */
#define HF__TLS_END INT64_MIN
int64_t hf__tls_read(hf__tls *tls, void *bytes, size_t size, const char *address, hf_error *err);

/* Encrypts bytes for sending. Returns false if out of memory or if the session has failed. */
bool hf__tls_write(hf__tls *tls, const void *bytes, size_t len);

/* Takes out encrypted bytes for the socket, and returns their number. */
size_t hf__tls_drain(hf__tls *tls, void *bytes, size_t size);
size_t hf__tls_to_drain(hf__tls *tls);

#endif
