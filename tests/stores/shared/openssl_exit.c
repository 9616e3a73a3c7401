/* SPDX-License-Identifier: MIT */
/* After the store at the given URL has been opened, OpenSSL stays usable until the process has ended. */
#include <holdfast.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

/* It is registered first, so it runs after any handler of OpenSSL. */
static void check_openssl(void)
{
    if (OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, NULL) == 1)
        return;
    fputs("OpenSSL has cleaned up, although a login may still run\n", stderr);
    _Exit(1);
}

int main(int argc, char **argv)
{
    hf_client *client;
    hf_error   err;

    if (argc != 2 || atexit(check_openssl) != 0)
        return 2;
    if (hf_open(&client, argv[1], HF_CLIENT_OPTIONS(.server_timeout_ms = 30000), &err) != HF_OK) {
        fprintf(stderr, "%s\n", err.text);
        return 2;
    }
    OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_CIPHERS, NULL); /* as a login with TLS would */
    return hf_close(client, 30000) == HF_OK ? 0 : 2;
}
