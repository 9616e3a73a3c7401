/* SPDX-License-Identifier: MIT */
/* release_pairs URL NAME reads a number from each line, does that many pairs on the mutex, and replies "ok". */
#include <err.h>
#include <holdfast.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
    hf_client *client;
    hf_lock   *lock;
    hf_error   error;
    char       line[32];

    if (argc != 3)
        errx(64, "usage: release_pairs URL NAME");
    /* On a busy machine, the usual timeout could repeat a request, which would then be counted twice. */
    if (hf_open(&client, argv[1], HF_CLIENT_OPTIONS(.server_timeout_ms = 60000), &error) != HF_OK ||
        hf_mutex(&lock, client, argv[2], NULL, &error) != HF_OK)
        errx(1, "%s", error.text);
    while (fgets(line, sizeof line, stdin) != NULL) {
        for (long left = strtol(line, NULL, 10); left > 0; left--)
            if (hf_acquire(lock, HF_FOREVER, NULL, &error) != HF_OK || hf_release(lock, &error) != HF_OK)
                errx(1, "%s", error.text);
        puts("ok");
        fflush(stdout);
    }
    hf_free(lock);
    return hf_close(client, 1000) != HF_OK;
}
