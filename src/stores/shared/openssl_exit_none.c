/* SPDX-License-Identifier: MIT */
/* See openssl_exit.h. This file serves a build without OpenSSL. */
#include "stores/shared/openssl_exit.h"

void hf__openssl_keep_at_exit(void)
{
}
