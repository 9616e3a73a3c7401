/* SPDX-License-Identifier: MIT */

/*
 * Downgrading a read-write lock. The writer builds a price list and then continues as a reader. It acquires the read
 * lock before it releases the write lock, so no other writer can get in between.
 *
 * An upgrade fails at once with HF_WOULD_DEADLOCK, because two upgrading readers would wait for each other forever.
 */
#include "example.h"

int main(int argc, char *argv[])
{
    hf_client *client = example_open(argc, argv);
    hf_client *other_client = example_open(argc, argv); /* simulates another process */
    hf_lock   *reader, *writer, *other_reader, *other_writer;
    hf_error   err;

    CHECK(hf_reader(&reader, client, "price-list", NULL, &err));
    CHECK(hf_writer(&writer, client, "price-list", NULL, &err));
    CHECK(hf_reader(&other_reader, other_client, "price-list", NULL, &err));
    CHECK(hf_writer(&other_writer, other_client, "price-list", NULL, &err));

    CHECK(hf_acquire(writer, 3000, NULL, &err));
    printf("write lock held; another reader: %s\n", hf_status_name(hf_acquire(other_reader, HF_NOWAIT, NULL, &err)));

    CHECK(hf_acquire(reader, HF_NOWAIT, NULL, &err));
    CHECK(hf_release(writer, &err));
    EXPECT(hf_acquire(other_writer, HF_NOWAIT, NULL, &err) == HF_BUSY);
    CHECK(hf_acquire(other_reader, 3000, NULL, &err));
    printf("downgraded: other readers can acquire, other writers cannot\n");

    int status = hf_acquire(writer, HF_FOREVER, NULL, &err);
    EXPECT(status == HF_WOULD_DEADLOCK);
    printf("upgrade: %s\n", hf_status_name(status));

    CHECK(hf_release(reader, &err));
    CHECK(hf_release(other_reader, &err));
    CHECK(hf_acquire(other_writer, 3000, NULL, &err));
    printf("both readers released: the other writer acquired\n");
    CHECK(hf_release(other_writer, &err));

    hf_free(reader);
    hf_free(writer);
    hf_free(other_reader);
    hf_free(other_writer);
    hf_close(client, 1000);
    hf_close(other_client, 1000);
    return 0;
}
