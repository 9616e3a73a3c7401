/* SPDX-License-Identifier: MIT */
/* The TLS options of a store URL. They are the same for every store. */
#ifndef HF_BASE_TLS_CONFIG_H
#define HF_BASE_TLS_CONFIG_H

#include "base/url/url_options.h"

enum hf__tls_asked : int { HF__TLS_NO = 1, HF__TLS_YES };
enum hf__tls_verify : int { HF__VERIFY_FULL = 1, HF__VERIFY_CA, HF__VERIFY_NONE };

typedef struct hf__tls_config {
    enum hf__tls_asked  asked;        /* by tls=, or 0 */
    bool                on;           /* the result of the scheme and all options */
    enum hf__tls_verify verify;       /* 0 verifies fully too */
    int                 skips_name;   /* ssl_check_hostname=false, which may stand beside tls-verify=none */
    int                 checks_chain; /* ssl_verify_cert=true, which leaves open whether the name is verified */
    char               *ca_file;      /* NULL: the system's CA certificates */
    char               *cert_file;    /* the client certificate, with key_file; may be NULL */
    char               *key_file;
    char               *tls_name; /* the name that the certificate must have; NULL: the host's */
    bool                http2;    /* offer HTTP/2 through ALPN */
} hf__tls_config;

/* Fills a zeroed hf__tls_config. */
extern const hf__url_option hf__tls_options[];

/*
 * Checks the options against each other, and sets tls->on. `tls_scheme` is the store's scheme for TLS, which the URL
 * may or may not have. If the store has none, it is NULL, and any TLS option turns TLS on.
 */
[[nodiscard]] int hf__tls_config_settle(hf__tls_config *tls, const char *scheme, const char *tls_scheme, hf_error *err);
void              hf__tls_config_finish(hf__tls_config *tls);

/* What hf_check() says about it, or NULL if it verifies fully. */
const char *hf__tls_risk(enum hf__tls_verify verify);

/* The OpenSSL in a wheel or a static program looks for CAs where the system that built it has them. Returns this
 * system's bundle if OpenSSL's `default_file` is missing and the environment names no CAs, and otherwise NULL. */
const char *hf__tls_overlooked_bundle(const char *default_file);

#endif
