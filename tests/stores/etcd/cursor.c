/* SPDX-License-Identifier: MIT */
/* The ranges of a long listing, against sorted keys that answer as the server does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "base/name.h"
#include "stores/etcd/protocol/cursor.h"

#define KEYS 200000
#define PAGES (KEYS / HF__ETCD_PAGE_KEYS)

typedef struct key {
    char   bytes[48];
    size_t len;
} key;

static key keys[KEYS];

static int compare(const void *a, const void *b)
{
    const key *x = a, *y = b;

    return hf__name_compare(x->bytes, x->len, y->bytes, y->len);
}

static size_t keys_below(const hf__buffer *bound)
{
    size_t low = 0, high = KEYS;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (hf__name_compare(keys[middle].bytes, keys[middle].len, bound->bytes, bound->len) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static hf__bytes key_at(size_t index)
{
    return index < KEYS ? (hf__bytes){keys[index].bytes, keys[index].len} : (hf__bytes){"", 0};
}

/* With one range for all pages, the server would pass over each key PAGES / 2 times. */
static void must_list_cheaply(hf__bytes from, hf__bytes end)
{
    hf__etcd_cursor cursor;
    hf__etcd_page   page;
    size_t          listed = 0, requests = 0, passed = 0;

    qsort(keys, KEYS, sizeof keys[0], compare);
    hf__etcd_cursor_init(&cursor, from, end);
    do {
        size_t after = cursor.to.len == 1 && cursor.to.bytes[0] == '\0' ? KEYS : keys_below(&cursor.to);
        size_t sent = MIN(after - listed, HF__ETCD_PAGE_KEYS);
        assert_int_equal(keys_below(&cursor.from), listed);
        assert_in_range(after, listed, KEYS);
        page = (hf__etcd_page){key_at(listed), key_at(listed + sent - 1), listed + sent < after,
                               (int64_t)(after - listed)};
        passed += after - listed;
        listed += sent;
        assert_in_range(++requests, 1, 5 * PAGES);
    } while (hf__etcd_cursor_advance(&cursor, &page));
    print_message("%zu requests pass over each key %.1f times\n", requests, (double)passed / KEYS);
    assert_int_equal(listed, KEYS);
    assert_in_range(passed, KEYS, KEYS * (PAGES / 8));
    hf__etcd_cursor_finish(&cursor);
}

static uint32_t scrambled(uint32_t number)
{
    return number * 2654435761U;
}

static void counted_names(void **state)
{
    (void)state;
    for (unsigned i = 0; i < KEYS; i++)
        keys[i].len = (size_t)sprintf(keys[i].bytes, "/marks/order-%u", i);
    must_list_cheaply(hf__bytes_of("/marks/"), hf__bytes_of("/marks0"));
}

static void random_names_in_several_folders(void **state)
{
    static const char *const folders[] = {"mail", "payments/eu", "payments/us", "z"};

    (void)state;
    for (unsigned i = 0; i < KEYS; i++)
        keys[i].len = (size_t)sprintf(keys[i].bytes, "/marks/%s/%08x", folders[i % 7 % 4], scrambled(i));
    must_list_cheaply(hf__bytes_of("/marks/"), hf__bytes_of("/marks0"));
}

/* The two bytes have no predecessor and no successor, and many keys begin with another key. */
static void extreme_bytes_without_an_end(void **state)
{
    (void)state;
    for (unsigned i = 0; i < KEYS; i++)
        for (unsigned bits = i + 2, n = 0; bits > 1; bits /= 2, keys[i].len = ++n)
            keys[i].bytes[n] = (char)(bits % 2 ? 0xff : 0);
    must_list_cheaply(hf__bytes_of(""), (hf__bytes){"", 1});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counted_names),
        cmocka_unit_test(random_names_in_several_folders),
        cmocka_unit_test(extreme_bytes_without_an_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
