/* SPDX-License-Identifier: MIT */
/* The loop of bench.py in C, on the same library. */
#include <holdfast.h>

static hf_client *client;
static hf_lock   *lock;

int pairs_open(const char *url)
{
    return hf_open(&client, url, NULL, NULL) || hf_mutex(&lock, client, "pair", NULL, NULL);
}

int pairs_run(int count)
{
    while (count-- > 0)
        if (hf_acquire(lock, HF_FOREVER, NULL, NULL) != HF_OK || hf_release(lock, NULL) != HF_OK)
            return 1;
    return 0;
}

void pairs_close(void)
{
    hf_free(lock);
    hf_close(client, 0);
}
