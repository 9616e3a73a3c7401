/* SPDX-License-Identifier: MIT */
/* A program that uses its own BoringSSL or libmysqlclient, and then takes a lock in the store of its argument. */
#include <stdio.h>

#include <holdfast.h>

#ifdef OWN_BORINGSSL
void *SSL_CTX_new(void *method);
void *TLS_method(void);
#define USE_OWN_LIBRARY() SSL_CTX_new(TLS_method())
#else
void *mysql_init(void *connection);
#define USE_OWN_LIBRARY() mysql_init(NULL)
#endif

int main(int argc, char **argv)
{
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;

    if (!USE_OWN_LIBRARY())
        return 2;
    if (hf_open(&client, argv[argc - 1], NULL, &err) != HF_OK || hf_mutex(&lock, client, "own", NULL, &err) != HF_OK ||
        hf_acquire(lock, 20000, NULL, &err) != HF_OK || hf_release(lock, &err) != HF_OK) {
        puts(err.text);
        return 1;
    }
    hf_free(lock);
    hf_close(client, 5000);
    puts("held");
    return 0;
}
