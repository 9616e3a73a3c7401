/* SPDX-License-Identifier: MIT */
/* An hf_all of many members, which it asks for in batches. */
#include <stdio.h>
#include <string.h>

#include "lib/proxy.h"
#include "suite.h"

#define MEMBERS_MAX 1000
#define PENDING 100 /* no status */

typedef struct large_set {
    hf_client *client;
    hf_lock   *all, *members[MEMBERS_MAX];
    size_t     count;
} large_set;

static void add_mutexes(large_set *set, const char *prefix, int count)
{
    char name[64];

    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "%s/%03d", prefix, i);
        set->members[set->count++] = must_mutex(set->client, name, NULL);
    }
    assert_status(HF_OK, hf_all(&set->all, set->members, set->count, NULL, NULL));
}

static void free_set(large_set *set)
{
    hf_free(set->all);
    for (size_t i = 0; i < set->count; i++)
        hf_free(set->members[i]);
    must_close(set->client);
}

static int acquire_started(large_set *set, int64_t wait_ms)
{
    int status = PENDING;

    assert_status(HF_OK, hf_acquire_start(set->all, wait_ms, store_status, &status));
    while (hf_dispatch(set->client) == 0)
        sleep_ms(2);
    return status;
}

/* The refused members are in the midst of a batch, whose other members are granted. */
static void busy_members_keep_a_large_set_from_being_held(void **state)
{
    (void)state;
    large_set  set = {.client = open_client()};
    hf_client *other = open_client();
    hf_lock   *taken = must_mutex(other, "large/080", HF_OPTIONS(.note = "lower"));
    hf_lock   *higher = must_mutex(other, "large/090", HF_OPTIONS(.note = "higher"));
    hf_error   err;

    add_mutexes(&set, "large", 150);
    must_acquire(set.members[70], HF_NOWAIT); /* this level does not belong to the set */
    must_acquire(taken, HF_NOWAIT);
    must_acquire(higher, HF_NOWAIT);
    assert_status_err(HF_BUSY, hf_acquire(set.all, HF_NOWAIT, NULL, &err), &err);
    assert_string_equal(err.holder.note, "lower");
    must_reach(other, NULL, 3, 0);
    must_release(set.members[70]);
    assert_status(HF_BUSY, acquire_started(&set, HF_NOWAIT));
    must_reach(other, NULL, 2, 0);
    hf_free(taken);
    hf_free(higher);
    must_acquire(set.all, WAIT_MS);
    assert_claims(other, NULL, 150, 0);
    must_release(set.all);
    assert_status(HF_OK, acquire_started(&set, WAIT_MS));
    assert_status(HF_OK, hf_break(other, "large/100", NULL, NULL, NULL));
    assert_status_err(HF_LOST, hf_release(set.all, &err), &err);
    assert_non_null(strstr(err.text, "large/100"));
    must_reach(other, NULL, 0, 0);
    free_set(&set);
    must_close(other);
}

/* Side by side, the reader would be refused by its own writer. */
static void a_reader_still_follows_the_writer_of_its_name(void **state)
{
    (void)state;
    large_set set = {.client = open_client(), .count = 2};

    set.members[0] = must_writer(set.client, "follow/005/both", NULL);
    set.members[1] = must_reader(set.client, "follow/005/both", NULL);
    add_mutexes(&set, "follow", 10);
    must_acquire(set.all, HF_NOWAIT);
    must_release(set.all);
    assert_claims(set.client, NULL, 0, 0);
    free_set(&set);
}

/* One after the other, the attempts would take three server timeouts, and so would the releases. */
static void a_large_set_needs_few_round_trips(void **state)
{
    (void)state;
    char      address[64], url[64];
    large_set set = {0};

    if (sscanf(test_url, "redis://%63[0-9.:]", address) != 1)
        return; /* the other stores share this code, but not the form of their URLs */
    proxy *link = proxy_start(address);
    proxy_add(link, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 30});
    snprintf(url, sizeof url, "redis://127.0.0.1:%d", proxy_port(link));
    assert_status(HF_OK, hf_open(&set.client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 10000), NULL));
    add_mutexes(&set, "distant", MEMBERS_MAX);
    must_acquire(set.all, HF_NOWAIT);
    must_release(set.all);
    assert_status(HF_OK, acquire_started(&set, HF_NOWAIT));
    free_set(&set);
    proxy_end(link);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(busy_members_keep_a_large_set_from_being_held),
    cmocka_unit_test(a_reader_still_follows_the_writer_of_its_name),
    cmocka_unit_test(a_large_set_needs_few_round_trips),
};
API_GROUP(group_all_large, "all_large", tests);
