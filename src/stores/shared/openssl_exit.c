/* SPDX-License-Identifier: MIT */
/* See openssl_exit.h. */
#include "stores/shared/openssl_exit.h"

#include <openssl/crypto.h>

void hf__openssl_keep_at_exit(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}
