/* SPDX-License-Identifier: MIT */
/* The system's CA certificates, for a client library whose OpenSSL would overlook them. */
#ifndef HF_DATABASE_SYSTEM_CAS_H
#define HF_DATABASE_SYSTEM_CAS_H

#include <stddef.h>

#include "base/url/tls_config.h"

/* These are NULL if the client library uses no OpenSSL. */
const char *X509_get_default_cert_file(void) __attribute__((weak, visibility("default")));
const char *X509_get_default_cert_dir(void) __attribute__((weak, visibility("default")));

/* The file to name as the CA, or NULL if the library finds the system's CAs by itself. */
static inline const char *hf__db_overlooked_bundle(void)
{
    return X509_get_default_cert_file != NULL ? hf__tls_overlooked_bundle(X509_get_default_cert_file()) : NULL;
}

#endif
