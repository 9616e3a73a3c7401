/* SPDX-License-Identifier: MIT */

/*
 * Handling a lost lock. The lease is fixed and short, and the work outlasts it, as if the process had been stopped:
 *
 *   - the callback reports the loss at the deadline, on the client's callback thread;
 *   - hf_left() returns 0 from then on, so check it before each critical step;
 *   - the resource refuses the late write, because the next holder's fence is higher;
 *   - hf_release() returns HF_LOST and does not affect the next holder.
 */
#include "example.h"

#include <stdatomic.h>
#include <unistd.h>

static atomic_bool loss_reported;

static void on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    printf("%s: the lock is lost\n", (const char *)arg);
    atomic_store(&loss_reported, true);
}

/* The protected resource: a file that remembers the highest fence it was written with. */
struct file {
    int64_t     fence;
    const char *text;
};

static bool file_write(struct file *file, const char *text, int64_t fence)
{
    if (fence < file->fence)
        return false;
    *file = (struct file){fence, text};
    return true;
}

int main(int argc, char *argv[])
{
    hf_client  *client = example_open(argc, argv), *other_client = example_open(argc, argv);
    hf_lock    *lock, *other_lock;
    hf_grant    grant, other_grant;
    hf_error    err;
    struct file file = {0, "empty"};

    hf_options *options = HF_OPTIONS(.lease_ms = 1500, .lost = on_lost, .lost_arg = (void *)"first");
    CHECK(hf_mutex(&lock, client, "config", options, &err));
    CHECK(hf_mutex(&other_lock, other_client, "config", NULL, &err));

    CHECK(hf_acquire(lock, 3000, &grant, &err));
    CHECK(hf_acquire(other_lock, 10000, &other_grant, &err)); /* succeeds when the first lease expires */
    EXPECT(hf_left(lock) == 0);
    EXPECT(other_grant.fence > grant.fence);

    EXPECT(file_write(&file, "by the second holder", other_grant.fence));
    bool late = file_write(&file, "by the first holder, too late", grant.fence);
    printf("the late write was %s; the file was written %s\n", late ? "accepted" : "refused", file.text);
    EXPECT(!late);

    for (int i = 0; i < 500 && !atomic_load(&loss_reported); i++)
        usleep(10000);
    EXPECT(atomic_load(&loss_reported));
    int status = hf_release(lock, &err);
    printf("first: release returned %s\n", hf_status_name(status));
    EXPECT(status == HF_LOST);
    EXPECT(hf_left(other_lock) > 0);
    CHECK(hf_release(other_lock, &err));

    hf_free(lock);
    hf_free(other_lock);
    hf_close(client, 1000);
    hf_close(other_client, 1000);
    return 0;
}
