/* SPDX-License-Identifier: MIT */

/* Uploads files under a lock, and stops early if it loses the lock. To see that, run "holdfast break upload". */
#include <err.h>
#include <holdfast.h>
#include <unistd.h>

int main(void)
{
    hf_client *client;
    hf_lock   *lock;
    hf_error   error;
    int        files = 100;

    if (hf_open(&client, NULL, NULL, &error) != HF_OK || hf_mutex(&lock, client, "upload", NULL, &error) != HF_OK ||
        hf_acquire(lock, 3000, NULL, &error) != HF_OK)
        errx(1, "%s", error.text);

    for (; files > 0 && hf_left(lock) > 2000; files--)
        sleep(1); /* stands for one upload, which takes less than 2,000 ms */
    if (files > 0)
        warnx("stopped early");
    int status = hf_release(lock, &error);
    if (status != HF_OK)
        warnx("%s", status == HF_LOST ? "another machine may have uploaded at the same time" : error.text);

    hf_free(lock);
    hf_close(client, 1000);
    return files > 0 || status != HF_OK;
}
