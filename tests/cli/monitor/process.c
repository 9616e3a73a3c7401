/* SPDX-License-Identifier: MIT */
/* The waits by prefix, and hf_process_metrics(). The program takes the path of the vectors that all languages share. */
#include <jansson.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <holdfast.h>

#define CALLERS 5

static const char     *vectors_path;
static hf_client      *client;
static hf_prefix_waits rows[HF_PREFIXES_MAX];
static char            text[128 * 1024];

static int open_client(void **state)
{
    (void)state;
    return hf_open(&client, "memory:", NULL, NULL);
}

static int close_client(void **state)
{
    (void)state;
    return hf_close(client, 0);
}

static hf_lock *take(hf_client *owner, const char *name)
{
    hf_lock *lock;

    assert_int_equal(hf_mutex(&lock, owner, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE, .derived = 1), NULL), HF_OK);
    assert_int_equal(hf_acquire(lock, 60000, NULL, NULL), HF_OK);
    return lock;
}

static const hf_prefix_waits *last_row(void)
{
    return &rows[hf_prefix_stats(client, rows, HF_PREFIXES_MAX) - 1];
}

static void labels_follow_the_vectors(void **state)
{
    (void)state;
    json_t *vectors = json_load_file(vectors_path, 0, NULL);

    assert_true(json_array_size(vectors) > 0);
    for (size_t i = 0; i < json_array_size(vectors); i++) {
        const json_t *vector = json_array_get(vectors, i);
        open_client(NULL);
        hf_free(take(client, json_string_value(json_object_get(vector, "name"))));
        assert_string_equal(last_row()->label, json_string_value(json_object_get(vector, "label")));
        close_client(NULL);
    }
    json_decref(vectors);
}

static void *wait_for_stock(void *unused)
{
    hf_free(take(client, "stock:1"));
    return unused;
}

static void each_caller_counts_while_it_waits(void **state)
{
    (void)state;
    hf_lock  *held = take(client, "stock:1");
    pthread_t callers[CALLERS];

    for (int i = 0; i < CALLERS; i++)
        pthread_create(&callers[i], NULL, wait_for_stock, NULL);
    for (int i = 0; i < 30000 && last_row()->waiting < CALLERS; i++)
        usleep(1000);
    assert_int_equal(last_row()->waiting, CALLERS);
    usleep(10000);
    hf_free(held);
    for (int i = 0; i < CALLERS; i++)
        pthread_join(callers[i], NULL);
    assert_int_equal(last_row()->waiting, 0);
    assert_int_equal(last_row()->waits, CALLERS + 1);
    assert_true(last_row()->waited_us >= CALLERS * UINT64_C(10000));
}

static void *wait_in_vain(void *lock)
{
    assert_int_equal(hf_acquire(lock, 1100, NULL, NULL), HF_BUSY);
    return NULL;
}

/* Its label is as long as any. */
static const char *odd_name(int number)
{
    static char name[100];

    memset(name, 0xff, sizeof name - 1);
    name[0] = (char)(0x80 + number % 100);
    name[1] = (char)(0x80 + number / 100);
    return name;
}

static void many_names_leave_room_for_hot_locks(void **state)
{
    (void)state;
    hf_lock  *hot[30];
    pthread_t callers[30];

    for (int i = 0; i < 1000; i++)
        hf_free(take(client, odd_name(i)));
    assert_int_equal(last_row() - rows, 20);
    assert_int_equal(rows[0].waits, 980);
    for (int i = 0; i < 30; i++)
        pthread_create(&callers[i], NULL, wait_in_vain, hot[i] = take(client, odd_name(1000 + i)));
    for (int i = 0; i < 30; i++) {
        pthread_join(callers[i], NULL);
        hf_free(hot[i]);
    }
    assert_int_equal(last_row() - rows, 40);
    assert_true(last_row()->waited_us >= 1000000 && rows[0].waiting == 0);
    assert_true(hf_process_metrics(&client, 1, NULL, 0) <
                (int64_t)sizeof text / 2); /* transaction locks have as many */
}

static void the_text_adds_up_the_clients(void **state)
{
    (void)state;
    hf_client *both[] = {client, NULL};

    assert_int_equal(hf_open(&both[1], "memory:", NULL, NULL), HF_OK);
    hf_free(take(both[0], "order:1"));
    hf_free(take(both[1], "\"\xff:1"));
    hf_free(take(both[1], "order:2"));
    assert_true(hf_process_metrics(both, 2, text, sizeof text) > 0);
    hf_close(both[1], 0);
    assert_non_null(strstr(text, "_wait_seconds_count 3\n"));
    assert_non_null(strstr(text, "_prefix_waits_total{prefix=\"order\"} 2\n"));
    assert_non_null(strstr(text, "_prefix_waits_total{prefix=\"\\\"\\\\xff\"} 1\n"));
    assert_true(hf_process_metrics(NULL, 0, text, sizeof text) > 0);
    assert_non_null(strstr(text, "_transactions_total{outcome=\"stale\"} 0\n"));
    assert_int_equal(hf_process_metrics((hf_client *[]){NULL}, 1, text, sizeof text), HF_EINVALID);
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(labels_follow_the_vectors),
        cmocka_unit_test_setup_teardown(each_caller_counts_while_it_waits, open_client, close_client),
        cmocka_unit_test_setup_teardown(many_names_leave_room_for_hot_locks, open_client, close_client),
        cmocka_unit_test_setup_teardown(the_text_adds_up_the_clients, open_client, close_client),
    };

    vectors_path = argv[argc - 1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
