/* SPDX-License-Identifier: MIT */
/* Choosing the master from several Sentinels' views. "a7" is a view that names server a, with epoch 7. */
#include "stores/redis/sentinel/vote.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define VIEWS 8

/* Parses "a7", "-" (no master) or "+a7" (a Sentinel that is not in the URL). */
static hf__sentinel_view view(const char *text)
{
    hf__sentinel_view w = {.discovered = text[0] == '+'};

    text += w.discovered;
    if (text[0] == '-')
        return w;
    w.has_master = true;
    w.epoch = atoi(text + 1);
    snprintf(w.host, sizeof w.host, "%c", text[0]);
    snprintf(w.port, sizeof w.port, "6379");
    return w;
}

/* `views` are separated by blanks. `chosen` is the expected view, or "stay". */
static void expect(const char *views, const char *current, bool may_wait, const char *chosen)
{
    hf__sentinel_view list[VIEWS], before = view(current);
    char              text[100], seen[300] = "stay", *rest = text, *one;
    size_t            count = 0;

    snprintf(text, sizeof text, "%s", views);
    while ((one = strsep(&rest, " ")) != NULL)
        list[count++] = view(one);
    int which = hf__sentinel_vote(list, count, &before, may_wait);
    assert_in_range(which + 1, 0, count);
    if (which >= 0)
        snprintf(seen, sizeof seen, "%s%d", list[which].host, (int)list[which].epoch);
    if (strcmp(seen, chosen) != 0)
        fail_msg("%s after %s, %spatient: %s, not %s", views, current, may_wait ? "" : "not ", seen, chosen);
}

static void a_majority_decides(void **state)
{
    (void)state;
    expect("a0 a0 a0", "-", true, "a0");
    expect("a0 a0 -", "-", true, "a0");
    expect("a0", "-", true, "a0");
    expect("b1 b1 a0", "a0", true, "b1");
    expect("a0 b1 b1", "a0", true, "b1");
    expect("b2 b1 a0", "a1", true, "b2"); /* the newest of those that agree */
    expect("x0 a0 a0", "-", true, "a0");  /* one Sentinel monitors another server */
    expect("x9 a1 a1", "a1", false, "a1");
}

static void without_a_majority_the_newest_view_wins_after_a_wait(void **state)
{
    (void)state;
    expect("b1 a0 -", "a0", true, "stay"); /* the leader of the failover knows first */
    expect("b1 a0 -", "a0", false, "b1");
    expect("- - a0", "-", true, "stay");
    expect("- - a0", "-", false, "a0");
    expect("- - -", "-", false, "stay");
    expect("- - -", "a3", false, "stay");
    expect("a1 b1", "-", false, "a1");
}

/* An old master restarts before it has been demoted. */
static void an_older_view_is_ignored(void **state)
{
    (void)state;
    expect("a0 - -", "b1", false, "stay");
    expect("a0 - -", "b0", false, "stay"); /* same epoch, different server */
    expect("a0 a0 b1", "b1", false, "stay");
    expect("a0 a0 b1", "b1", true, "stay");
    expect("b1 a0 -", "b1", false, "b1");
    expect("a2 - -", "b1", false, "a2"); /* switched back */
}

/* The Sentinels were set up from scratch, with epoch 0. All reachable ones agree, and they are a majority. */
static void unanimous_sentinels_can_reset_the_epoch(void **state)
{
    (void)state;
    expect("c0 c0 c0", "b7", false, "c0");
    expect("c0 c0 -", "b7", false, "c0");
    expect("c0 - -", "b7", false, "stay");
}

/* Discovered Sentinels count only if no majority of the configured ones is reachable. */
static void discovered_sentinels_do_not_outvote_configured_ones(void **state)
{
    (void)state;
    expect("a0 a0 - +x9 +x9 +x9", "a0", false, "a0");
    expect("- - - +b1 +b1", "a0", false, "b1");
    expect("a0 - - +b1 +b1", "a0", false, "b1");
    expect("- - - +a0", "b1", false, "stay");
    expect("a1 - - +b1 +b1", "-", false, "b1");
}

/* The chosen view names a master. It is older than the current one only if all responders agree. */
static void random_views_keep_the_invariants(void **state)
{
    unsigned seed = 1;

    (void)state;
    for (int round = 0; round < 200000; round++) {
        hf__sentinel_view list[VIEWS], current = {.has_master = false};
        size_t            count = 1 + (size_t)rand_r(&seed) % VIEWS;
        bool              alike = true, may_wait = rand_r(&seed) % 2;
        for (size_t i = 0; i < count; i++) {
            list[i] =
                (hf__sentinel_view){.has_master = rand_r(&seed) % 4 != 0, .epoch = rand_r(&seed) % 4, .port = "1"};
            list[i].discovered = i > 0 && rand_r(&seed) % 4 == 0;
            list[i].host[0] = (char)('a' + rand_r(&seed) % 3);
        }
        if (rand_r(&seed) % 2)
            current = (hf__sentinel_view){.has_master = true, .epoch = rand_r(&seed) % 4, .host = "a", .port = "1"};
        int which = hf__sentinel_vote(list, count, &current, may_wait);
        if (which < 0)
            continue;
        assert_true(list[which].has_master);
        for (size_t i = 0; i < count; i++)
            alike = alike && (!list[i].has_master || list[i].discovered || hf__sentinel_same(&list[i], &list[which]));
        if (current.has_master && list[which].epoch < current.epoch)
            assert_true(alike && hf__sentinel_responders(list, count) >= hf__sentinel_majority(list, count));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_majority_decides),
        cmocka_unit_test(without_a_majority_the_newest_view_wins_after_a_wait),
        cmocka_unit_test(an_older_view_is_ignored),
        cmocka_unit_test(unanimous_sentinels_can_reset_the_epoch),
        cmocka_unit_test(discovered_sentinels_do_not_outvote_configured_ones),
        cmocka_unit_test(random_views_keep_the_invariants),
    };

    return cmocka_run_group_tests_name("redis-sentinel-vote", tests, NULL, NULL);
}
