/* SPDX-License-Identifier: MIT */

/* A unit test needs no server: a second handle plays another machine, and hf_break() causes a loss. */
#undef NDEBUG /* the calls are inside assert() */
#include <assert.h>
#include <holdfast.h>

int main(void)
{
    hf_client *client;
    hf_lock   *lock, *other;

    assert(hf_open(&client, "memory:", NULL, NULL) == HF_OK);
    assert(hf_mutex(&lock, client, "upload", NULL, NULL) == HF_OK);
    assert(hf_mutex(&other, client, "upload", HF_OPTIONS(.owner = HF_OWNER_HANDLE), NULL) == HF_OK);

    assert(hf_acquire(other, HF_NOWAIT, NULL, NULL) == HF_OK);
    assert(hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_BUSY);
    assert(hf_release(other, NULL) == HF_OK);

    assert(hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK);
    assert(hf_break(client, "upload", NULL, NULL, NULL) == HF_OK);
    assert(hf_release(lock, NULL) == HF_LOST);

    hf_free(other);
    hf_free(lock);
    return hf_close(client, 1000);
}
