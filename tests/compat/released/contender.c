/* SPDX-License-Identifier: MIT */
/*
 * A program of a released version: it is compiled against that version's header. It increments a counter under each
 * kind of lock that the store has, in a file with the lock's name. It prints one line for each increment.
 *
 *   contender URL [--whole-lease]      with the option, a wait must not shorten the lease
 */
#include <holdfast.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ROUNDS 20
#define WAIT_MS 120000

static hf_error err;
static bool     whole_lease;

static void require(bool condition, const char *name, const char *failure)
{
    if (condition)
        return;
    fprintf(stderr, "contender: %s: %s\n", name, failure);
    exit(1);
}

static void increment(const char *name, long long fence)
{
    long long count = 0, last_fence = 0;
    FILE     *file = fopen(name, "r+");

    require(file && fscanf(file, "%lld %lld", &count, &last_fence) == 2, name, "cannot read the counter");
    require(fence > last_fence, name, "the fence did not rise");
    usleep(3000);
    rewind(file);
    fprintf(file, "%lld %lld\n", count + 1, fence);
    require(fclose(file) == 0, name, "cannot write the counter");
    puts(name);
}

/* A session may limit the time left. So the measure is a grant without contention, and not the lease. */
static int64_t uncontended_left_ms(hf_client *client)
{
    char     name[32];
    hf_lock *lock;
    hf_grant grant;

    snprintf(name, sizeof name, "alone-%d", (int)getpid());
    require(hf_mutex(&lock, client, name, NULL, &err) == HF_OK, name, err.text);
    require(hf_acquire(lock, WAIT_MS, &grant, &err) == HF_OK && hf_release(lock, &err) == HF_OK, name, err.text);
    hf_free(lock);
    return grant.left_ms;
}

static void contend(int created, hf_lock **lock, const char *name, int64_t usual_ms)
{
    hf_grant grant;

    if (created == HF_EUNSUPPORTED)
        return;
    require(created == HF_OK, name, err.text);
    for (int i = 0; i < ROUNDS; i++) {
        require(hf_acquire(*lock, WAIT_MS, &grant, &err) == HF_OK, name, err.text);
        require(!whole_lease || grant.left_ms + grant.waited_us / 1000 > usual_ms / 3, name, "the lease is short");
        increment(name, grant.fence);
        require(hf_release(*lock, &err) == HF_OK, name, err.text);
        usleep(1000);
    }
    hf_free(*lock);
}

int main(int argc, char **argv)
{
    hf_client *client;
    hf_lock   *lock;
    hf_options fair = HF_OPTIONS_INIT;

    require(argc > 1, "usage", "contender URL [--whole-lease]");
    whole_lease = argc > 2;
    fair.fair = true;
    require(hf_open(&client, argv[1], HF_CLIENT_OPTIONS(.server_timeout_ms = 10000), &err) == HF_OK, "open", err.text);
    int64_t usual_ms = uncontended_left_ms(client);
    contend(hf_mutex(&lock, client, "mutex", NULL, &err), &lock, "mutex", usual_ms);
    contend(hf_mutex(&lock, client, "fair", &fair, &err), &lock, "fair", usual_ms);
    contend(hf_writer(&lock, client, "writer", NULL, &err), &lock, "writer", usual_ms);
    contend(hf_semaphore(&lock, client, "permit", 1, NULL, &err), &lock, "permit", usual_ms);
    contend(hf_semaphore(&lock, client, "fair-permit", 1, &fair, &err), &lock, "fair-permit", usual_ms);
    hf_close(client, 10000);
    return 0;
}
