/* SPDX-License-Identifier: MIT */

/* Lock here, unlock there. Each step of this deployment has its own client, and could run on another machine. The steps
 * share only a token. If the last step never comes, the lease ends the lock. */
#include "example.h"

#define LEASE_MS 60000

static void first_step(hf_client *client, char token[HF_TOKEN_SIZE])
{
    hf_lock *lock;
    hf_error err;

    CHECK(hf_mutex(&lock, client, "deploy/shop", NULL, &err));
    CHECK(hf_acquire(lock, 3000, NULL, &err));
    CHECK(hf_detach(lock, LEASE_MS, token, &err));
    printf("locked; the token is %s\n", token);
    hf_free(lock);
}

static void last_step(hf_client *client, const char *token)
{
    hf_lock *lock;
    hf_grant grant;
    hf_error err;

    CHECK(hf_attach(&lock, client, token, &grant, &err));
    printf("%s is still locked for %" PRId64 " ms; unlocking\n", hf_name(lock), grant.left_ms);
    CHECK(hf_release(lock, &err));
    hf_free(lock);
    EXPECT(hf_attach(&lock, client, token, NULL, &err) == HF_LOST); /* a used token cannot harm the next holder */
}

int main(int argc, char *argv[])
{
    char       token[HF_TOKEN_SIZE];
    hf_client *client = example_open(argc, argv);

    first_step(client, token);
    hf_close(client, 1000);

    client = example_open(argc, argv);
    last_step(client, token);
    hf_close(client, 1000);
    return 0;
}
