/* SPDX-License-Identifier: MIT */
/* Unit tests of src/stores/zookeeper/protocol: the queue's rules (examples and random lists), paths, and node data. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/zookeeper/protocol/mark_data.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"

#define U1 "_c_11111111-1111-4111-8111-111111111111-"
#define U2 "_c_22222222-2222-4222-8222-222222222222-"
#define U9 "_c_99999999-9999-4999-8999-999999999999-"

static const hf__zk_rules curator = {HF__ZK_CURATOR, ""}, kazoo = {HF__ZK_KAZOO, ""};

static uint64_t rng = 88172645463325252;

static unsigned below(unsigned bound)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return (unsigned)(rng % bound);
}

typedef struct outcome {
    int     answer;
    char    blocker[100];
    int64_t place;
} outcome;

static outcome decide(const hf__zk_rules *rules, const char *const names[], size_t count, const char *mine)
{
    hf__zk_queue    queue;
    hf__zk_decision decision;
    outcome         r = {0};

    assert_true(hf__zk_queue_make(&queue, rules, (char *const *)names, count));
    decision = hf__zk_decide(&queue, mine);
    r.answer = decision.answer;
    r.place = decision.place;
    if (decision.blocker != NULL)
        snprintf(r.blocker, sizeof r.blocker, "%s", decision.blocker->name);
    hf__zk_queue_finish(&queue);
    return r;
}

#define DECIDE(mine, ...)                                                                                              \
    decide(&curator, (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *),  \
           mine)

static void the_first_mutex_holds_and_the_others_watch_their_predecessor(void **state)
{
    (void)state;
    outcome r = DECIDE(U1 "lock-0000000003", U2 "lock-0000000007", U1 "lock-0000000003");

    assert_int_equal(r.answer, HF__ZK_HOLDS);
    r = DECIDE(U9 "lock-0000000009", U9 "lock-0000000009", U2 "lock-0000000007", U1 "lock-0000000003");
    assert_int_equal(r.answer, HF__ZK_WAIT);
    assert_string_equal(r.blocker, U2 "lock-0000000007");
    assert_int_equal(r.place, 2);
}

static void only_the_sequence_number_sets_the_order(void **state)
{
    (void)state;
    assert_int_equal(DECIDE(U9 "lock-0000000001", U1 "lock-0000000002", U9 "lock-0000000001").answer, HF__ZK_HOLDS);
    assert_int_equal(DECIDE(U1 "lock-0000000002", U1 "lock-0000000002", U9 "lock-0000000001").answer, HF__ZK_WAIT);
    assert_int_equal(DECIDE(U1 "lock-0000000010", "_c_0123-lock-0000000009", U1 "lock-0000000010").answer, HF__ZK_WAIT);
}

static void foreign_children_are_ignored(void **state)
{
    (void)state;
    outcome r = DECIDE(U1 "lock-0000000005", "0000", "-x", "foo", "0000000001", "lock-1", "a-b-c", "locks",
                       U1 "lock-0000000005", "lock-00000000001", "", "\xff");

    assert_int_equal(r.answer, HF__ZK_HOLDS);
}

static void readers_watch_the_last_writer_and_writers_their_predecessor(void **state)
{
    (void)state;
    const char *const all[] = {U1 "__READ__0000000001", U2 "__READ__0000000002", U1 "__WRIT__0000000003",
                               U2 "__WRIT__0000000004", U1 "__READ__0000000005"};
    outcome           r = decide(&curator, all, 5, all[1]);

    assert_int_equal(r.answer, HF__ZK_HOLDS);
    r = decide(&curator, all, 5, all[2]);
    assert_int_equal(r.answer, HF__ZK_WAIT);
    assert_string_equal(r.blocker, all[1]);
    assert_int_equal(r.place, 1);
    r = decide(&curator, all, 5, all[4]);
    assert_string_equal(r.blocker, all[3]);
    assert_int_equal(r.place, 3);
}

/* The reader has the writer's sequence number, and keeps the next writer out. */
static void a_downgraded_writer_keeps_its_place(void **state)
{
    (void)state;
    outcome r =
        DECIDE(U2 "__WRIT__0000000004", U1 "__WRIT__0000000003", U1 "__READ__0000000003", U2 "__WRIT__0000000004");

    assert_int_equal(r.answer, HF__ZK_WAIT);
    assert_string_equal(r.blocker, U1 "__READ__0000000003"); /* the node that stays */
    r = DECIDE(U2 "__WRIT__0000000004", U1 "__READ__0000000003", U2 "__WRIT__0000000004");
    assert_int_equal(r.answer, HF__ZK_WAIT);
    assert_int_equal(DECIDE(U1 "__READ__0000000003", U1 "__READ__0000000003", U2 "__WRIT__0000000004").answer,
                     HF__ZK_HOLDS);
}

static void the_later_of_two_kinds_gets_the_conflict(void **state)
{
    (void)state;
    outcome r = DECIDE(U2 "__READ__0000000004", U1 "lock-0000000003", U2 "__READ__0000000004");

    assert_int_equal(r.answer, HF__ZK_CONFLICT);
    assert_string_equal(r.blocker, U1 "lock-0000000003");
    assert_int_equal(DECIDE(U1 "lock-0000000003", U1 "lock-0000000003", U2 "__READ__0000000004").answer, HF__ZK_HOLDS);
}

/* Nothing is granted near 2^31, or after the counter has wrapped. */
static void exhausted_sequence_numbers_are_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {U2 "lock-2000000000", U2 "lock-2147483647", U2 "lock--2147483648",
                                      U2 "lock--2147483640"};

    for (size_t i = 0; i < 4; i++)
        assert_int_equal(DECIDE(U1 "lock-0000000003", U1 "lock-0000000003", bad[i]).answer, HF__ZK_EXHAUSTED);
    assert_int_equal(DECIDE(U1 "lock-1999999999", U1 "lock-1999999999").answer, HF__ZK_HOLDS);
}

static void a_missing_node_is_reported(void **state)
{
    (void)state;
    assert_int_equal(decide(&curator, NULL, 0, U1 "lock-0000000003").answer, HF__ZK_MISSING);
    assert_int_equal(decide(&curator, NULL, 0, NULL).answer, HF__ZK_MISSING);
    assert_int_equal(DECIDE(U1 "lock-0000000003", U2 "lock-0000000003").answer, HF__ZK_MISSING);
}

static void node_names_of_other_libraries_are_parsed(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        int         curator, kazoo;
        int64_t     number;
    } cases[] = {
        {U1 "lock-0000000012", HF__ZK_MUTEX, HF__ZK_OTHER, 12},
        {"_c_0123456789abcdef0123456789abcdef-lock-0000000002", HF__ZK_MUTEX, HF__ZK_OTHER, 2}, /* go-zookeeper */
        {"anything-lock-0000000002", HF__ZK_MUTEX, HF__ZK_OTHER, 2},
        {U1 "lease-0000000012", HF__ZK_PERMIT, HF__ZK_OTHER, 12},
        {"0123456789abcdef0123456789abcdef__lock__0000000004", HF__ZK_OTHER, HF__ZK_WRITER, 4},
        {"0123456789abcdef0123456789abcdef__rlock__0000000004", HF__ZK_OTHER, HF__ZK_READER, 4},
        {U1 "latch-0000000012", HF__ZK_OTHER, HF__ZK_OTHER, 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        hf__zk_contender m = {.role = 77};
        assert_int_equal(hf__zk_contender_parse(&curator, cases[i].name, &m), cases[i].curator != HF__ZK_OTHER);
        if (cases[i].curator != HF__ZK_OTHER) {
            assert_int_equal(m.role, cases[i].curator);
            assert_int_equal(m.number, cases[i].number);
        }
        assert_int_equal(hf__zk_contender_parse(&kazoo, cases[i].name, &m), cases[i].kazoo != HF__ZK_OTHER);
        if (cases[i].kazoo != HF__ZK_OTHER)
            assert_int_equal(m.role, cases[i].kazoo);
    }
}

static void observed_markers_are_waited_for(void **state)
{
    (void)state;
    hf__zk_rules      rules = {HF__ZK_CURATOR, "__lock__,x-"};
    const char *const names[] = {"0123__lock__0000000001", "x-0000000002", U1 "__WRIT__0000000003"};

    assert_int_equal(decide(&rules, names, 3, names[2]).answer, HF__ZK_WAIT);
    assert_int_equal(decide(&curator, names, 3, names[2]).answer, HF__ZK_HOLDS);
    const char *const mutex[] = {"0123__lock__0000000001", U1 "lock-0000000003"};
    outcome           r = decide(&rules, mutex, 2, mutex[1]);
    assert_int_equal(r.answer, HF__ZK_WAIT);
    assert_string_equal(r.blocker, mutex[0]);
    const char *const reader[] = {"0123__lock__0000000001", U1 "__READ__0000000003"};
    assert_int_equal(decide(&rules, reader, 2, reader[1]).answer, HF__ZK_WAIT);
}

/* ---- properties ---- */

#define CHILDREN_MAX 40

typedef struct children {
    char        text[CHILDREN_MAX][100];
    const char *names[CHILDREN_MAX];
    size_t      count;
} children;

static void make_children(children *c, bool rw)
{
    static const char *const markers[] = {"lock-", "__READ__", "__WRIT__"};
    unsigned                 number = below(1000);

    c->count = 1 + below(CHILDREN_MAX - 1);
    for (size_t i = 0; i < c->count; i++) {
        number += 1 + below(3);
        snprintf(c->text[i], sizeof c->text[i], "_c_%08x-0000-4000-8000-%012x-%s%010u", below(1U << 30),
                 below(1U << 30), rw ? markers[1 + below(2)] : markers[0], number);
        c->names[i] = c->text[i];
    }
    for (size_t i = c->count - 1; i > 0; i--) { /* the server lists children in any order */
        size_t      other = below((unsigned)i + 1);
        const char *kept = c->names[i];
        c->names[i] = c->names[other];
        c->names[other] = kept;
    }
}

static bool reads(const char *name)
{
    return strstr(name, "__READ__") != NULL;
}

static unsigned number_of(const char *name)
{
    return (unsigned)strtoul(name + strlen(name) - 10, NULL, 10);
}

/* The holders are one or more readers, or exactly one writer. A waiter's blocker came earlier. A reader's blocker is
 * a writer. A writer or mutex watches its direct predecessor, so at most one of them watches each node. */
static void random_queues_follow_the_rules(void **state)
{
    (void)state;
    static children c;

    for (int round = 0; round < 3000; round++) {
        unsigned readers = 0, writers = 0, watched[CHILDREN_MAX] = {0};
        make_children(&c, round % 3 != 0);
        for (size_t i = 0; i < c.count; i++) {
            outcome r = decide(&curator, c.names, c.count, c.names[i]);
            if (r.answer == HF__ZK_HOLDS) {
                *(reads(c.names[i]) ? &readers : &writers) += 1;
                continue;
            }
            assert_int_equal(r.answer, HF__ZK_WAIT);
            assert_true(number_of(r.blocker) < number_of(c.names[i]));
            assert_true(r.place >= 1 && r.place < (int64_t)c.count);
            assert_true(!reads(c.names[i]) || !reads(r.blocker));
            for (size_t k = 0; k < c.count; k++) {
                bool between =
                    number_of(c.names[k]) > number_of(r.blocker) && number_of(c.names[k]) < number_of(c.names[i]);
                assert_false(between && !reads(c.names[i]));
                if (!reads(c.names[i]) && strcmp(c.names[k], r.blocker) == 0)
                    assert_int_equal(++watched[k], 1);
            }
        }
        assert_true((writers == 1 && readers == 0) || (writers == 0 && readers > 0));
    }
}

static void a_holder_keeps_holding_when_others_leave(void **state)
{
    (void)state;
    static children c;

    for (int round = 0; round < 3000; round++) {
        make_children(&c, round % 2 == 0);
        const char *mine = c.names[below((unsigned)c.count)];
        if (decide(&curator, c.names, c.count, mine).answer != HF__ZK_HOLDS)
            continue;
        while (c.count > 1) {
            size_t gone = below((unsigned)c.count);
            if (c.names[gone] == mine)
                continue;
            c.names[gone] = c.names[--c.count];
            assert_int_equal(decide(&curator, c.names, c.count, mine).answer, HF__ZK_HOLDS);
        }
    }
}

/* ---- names as paths ---- */

static void expect_path(const char *root, const char *name, const char *wanted)
{
    char  back[HF_NAME_MAX];
    char *path = hf__zk_path(root, name, strlen(name));

    assert_string_equal(path, wanted);
    assert_int_equal(hf__zk_name(root, path, back, sizeof back), strlen(name));
    assert_memory_equal(back, name, strlen(name));
    free(path);
}

static void ordinary_names_are_not_escaped(void **state)
{
    (void)state;
    expect_path("", "job", "/job");
    expect_path("", "jobs/nightly", "/jobs/nightly");
    expect_path("/app", "order:1001", "/app/order:1001");
    expect_path("/app", "gr\xc3\xbc\xc3\x9f", "/app/gr\xc3\xbc\xc3\x9f");
    expect_path("/app", "zookeeper", "/app/zookeeper");
    expect_path("", " job ", "/ job ");
}

static void names_that_are_invalid_paths_are_escaped(void **state)
{
    (void)state;
    expect_path("", "/", "/%2F");
    expect_path("", "a//b", "/a/%2Fb");
    expect_path("", "/a", "/%2Fa");
    expect_path("", "a/", "/a%2F");
    expect_path("", "a///", "/a/%2F%2F");
    expect_path("", ".", "/%2E");
    expect_path("", "a/..", "/a/%2E.");
    expect_path("", "zookeeper", "/%7Aookeeper");
    expect_path("", "a/lock--0000000001", "/a/lock--000000000%31");
    expect_path("", "100%", "/100%25");
    expect_path("", "a\nb", "/a%0Ab");
    expect_path("", "\xff\x80", "/%FF%80");
    expect_path("", U1 "lock-0000000001", "/" U1 "lock-000000000%31");
}

/* The URL's path is not escaped, so the store rejects a path that the servers would reject. */
static void invalid_root_paths_are_rejected(void **state)
{
    (void)state;
    static const char *const good[] = {"", "/a", "/a/b c/100%", "/.a/...", "/gr\xc3\xbc\xc3\x9f"};
    static const char *const bad[] = {"a",       "/",     "/a//b",  "/a/",   "/.",
                                      "/a/../b", "/a\nb", "/a\x7f", "/\xff", "/\xf0\x9f\x94\x92"};

    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
        assert_true(hf__zk_path_is_valid(good[i]));
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_false(hf__zk_path_is_valid(bad[i]));
}

/* Each path maps back to its name, and contains nothing that the server rejects. */
static void random_names_round_trip(void **state)
{
    (void)state;
    static const char bytes[] = "//..a%\x01\x7f\xc3\xbc\xff-zl0";

    for (int round = 0; round < 20000; round++) {
        char   name[24], back[HF_NAME_MAX], *path;
        size_t len = 1 + below(20);
        for (size_t i = 0; i < len; i++)
            name[i] = bytes[below(sizeof bytes - 1)];
        path = hf__zk_path("/r", name, len);
        assert_int_equal(hf__zk_name("/r", path, back, sizeof back), len);
        assert_memory_equal(back, name, len);
        assert_null(strstr(path, "//"));
        assert_null(strstr(path, "/./"));
        assert_null(strstr(path, "/../"));
        assert_true(path[strlen(path) - 1] != '/');
        free(path);
    }
}

/* ---- node data ---- */

static void node_data_round_trips(void **state)
{
    (void)state;
    hf_store_env     env = {.host = "h\n%\x01", .program = "p=q", .note = "the client's", .pid = 77};
    hf_claim         claim = {.note = "two\nlines", .lease_ms = 30000, .limit = 3, .weight = 2};
    char             text[HF__ZK_NODE_DATA_MAX];
    hf__zk_node_data note;
    int64_t          from_us = hf__now_us();
    size_t           len = hf__zk_node_data_write(&env, &claim, text);

    hf__zk_node_data_read(text, len, &note);
    assert_string_equal(note.holder.host, env.host);
    assert_string_equal(note.holder.program, "p=q");
    assert_string_equal(note.holder.note, "two\nlines");
    assert_int_equal(note.holder.pid, 77);
    assert_int_equal(note.limit, 3);
    assert_int_equal(note.weight, 2);
    assert_in_range(note.holder.left_ms, 29000 - (hf__now_us() - from_us) / HF_US_PER_MS, 30000);
    hf__zk_node_data_read("127.0.0.1", 9, &note); /* Curator's */
    assert_string_equal(note.holder.host, "127.0.0.1");
    assert_int_equal(note.lease_ms, 0);
    hf__zk_node_data_read(NULL, 0, &note);
    assert_string_equal(note.holder.host, "");
}

/* Kazoo parses the limit with Python's int(). */
static void a_kazoo_limit_is_parsed(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t     limit;
    } cases[] = {{"3", 3},
                 {"", 0},
                 {"2147483647", 2147483647},
                 {"7\n", 7},
                 {"x", -1},
                 {"3x", -1},
                 {"0", -1},
                 {"-2", -1},
                 {"127.0.0.1", -1},
                 {"99999999999999999999999999999999999999", -1}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(hf__zk_limit_read(cases[i].text, strlen(cases[i].text)), cases[i].limit);
    assert_int_equal(hf__zk_limit_read(NULL, 0), 0);
    assert_int_equal(hf__zk_limit_read("3\0", 2), -1);
}

static void kazoo_permits_and_queues_are_recognized(void **state)
{
    (void)state;
    static const char *const are[] = {"0123456789abcdef0123456789abcdef", "0123456789abcdef0123456789abcdef-1",
                                      "0123456789abcdef0123456789abcdef-999"};
    static const char *const are_not[] = {"",
                                          "0123456789abcdef0123456789abcde",
                                          "0123456789abcdef0123456789abcdef0",
                                          "0123456789abcdef0123456789abcdef-",
                                          "0123456789abcdef0123456789abcdef-1x",
                                          "0123456789ABCDEF0123456789abcdef",
                                          "0123456789abcdef0123456789abcdef__lock__0000000001"};
    char                    *guard = hf__zk_kazoo_queue_dir("/a/pool");

    for (size_t i = 0; i < sizeof are / sizeof are[0]; i++)
        assert_true(hf__zk_is_kazoo_permit(are[i]));
    for (size_t i = 0; i < sizeof are_not / sizeof are_not[0]; i++)
        assert_false(hf__zk_is_kazoo_permit(are_not[i]));
    assert_string_equal(guard, "/a/pool-__lock__");
    assert_int_equal(hf__zk_kazoo_semaphore_len(guard), strlen("/a/pool"));
    assert_int_equal(hf__zk_kazoo_semaphore_len("/a/pool"), 0);
    assert_int_equal(hf__zk_kazoo_semaphore_len("/a/-__lock__"), 0);
    free(guard);
}

static void random_node_data_is_parsed_safely(void **state)
{
    (void)state;
    char             text[300];
    hf__zk_node_data note;

    for (int round = 0; round < 20000; round++) {
        size_t len = below(sizeof text);
        for (size_t i = 0; i < len; i++)
            text[i] = (char)below(256);
        if (round % 2 == 0 && len > 60)
            memcpy(text, "holdfast 1\npid=99999999999999999999999999999\nhost=%", 50);
        hf__zk_node_data_read(text, len, &note);
        assert_non_null(memchr(note.holder.host, '\0', sizeof note.holder.host));
    }
}

/* A client that knows no marks enters no contender, and lists no claim whose folder has no name. */
static void a_walk_of_the_locks_cannot_reach_the_marks(void **state)
{
    (void)state;
    hf__zk_contender contender;
    char             name[HF_NAME_MAX];

    assert_int_equal(hf__zk_name("", "/" HF__ZK_MARKS_ROOT, name, sizeof name), 0);
    for (int layout = HF__ZK_CURATOR; layout <= HF__ZK_KAZOO; layout++) {
        char *dir = hf__zk_buckets_dir("/" HF__ZK_MARKS_ROOT, layout);
        assert_true(hf__zk_contender_parse(&(hf__zk_rules){layout, ""}, hf__zk_basename(dir), &contender));
        free(dir);
    }
}

static void a_stored_mark_is_found_and_parsed(void **state)
{
    (void)state;
    static const char data[] = "mark 1 done=1 tries=2 fence=77 keep=31622400000 claim=0123456789abcdef0123456789abcdef "
                               "digest=00000000000000000000000000000000000000000000000000000000000000fe\n"
                               "holdfast 1\nhost=north\n\0a\0b";
    char             *path = hf__zk_mark_path("/m", "jobs/nightly", 12);
    hf__stored_mark   mark;

    assert_string_equal(path, "/m/37/jobs%2Fnightly");
    free(path);
    for (size_t len = 0; len <= strlen(data); len++)
        assert_false(hf__zk_mark_parse(data, len, &mark));
    assert_true(hf__zk_mark_parse(data, sizeof data - 1, &mark));
    assert_true(mark.info.done && mark.info.tries == 2 && mark.info.fence == 77);
    assert_int_equal(mark.info.holder.left_ms, HF_LEASE_MAX_MS);
    assert_int_equal(mark.digest[HF_DIGEST_SIZE - 1], 0xfe);
    assert_string_equal(mark.info.holder.host, "north");
    assert_int_equal(mark.info.result_len, 3);
    assert_memory_equal(mark.result, "a\0b", 3);
}

static void a_node_name_carries_its_claim_id(void **state)
{
    (void)state;
    hf_id            id, back;
    char             prefix[HF__ZK_PREFIX_SIZE], name[100];
    hf__zk_contender contender;

    for (int layout = HF__ZK_CURATOR; layout <= HF__ZK_KAZOO; layout++) {
        assert_true(hf__id_random(&id));
        hf__zk_prefix(layout, &id, prefix);
        snprintf(name, sizeof name, "%s%s0000000007", prefix, hf__zk_marker(layout, HF__ZK_WRITER));
        assert_true(hf__zk_contender_parse(layout == HF__ZK_CURATOR ? &curator : &kazoo, name, &contender));
        hf__zk_contender_id(&contender, &back);
        assert_true(hf__id_equal(&id, &back));
    }
    assert_true(hf__zk_contender_parse(&curator, "odd-lock-0000000007", &contender));
    hf__zk_contender_id(&contender, &back);
    assert_int_equal(back.bytes[15], 7);
}

/* The reply claims success, and its set names this session as an owner. But the create's part is missing. */
static void a_multi_without_the_new_path_leaves_the_claim_in_doubt(void **state)
{
    (void)state;
    static const hf_store_env env = {.server_timeout_ms = 2000};
    static hf__zk             zk = {.base.env = &env, .session = 7};
    hf__zk_claim             *claim = calloc(1, sizeof *claim);
    hf__zk_op                 op = {.zk = &zk, .claim = claim, .session = 7, .pending = 2};
    hf__zk_call               call = {.op = &op, .type = HF__ZK_MULTI_OP, .creates = true};

    assert_non_null(claim);
    claim->session = 7;
    claim->creating = 1;
    hf__zk_call_complete(&call, &(hf__zk_reply){.rc = ZOK, .stat.owner = 7});
    assert_null(claim->node);
    assert_true(claim->in_doubt);
    free(claim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_mutex_holds_and_the_others_watch_their_predecessor),
        cmocka_unit_test(only_the_sequence_number_sets_the_order),
        cmocka_unit_test(foreign_children_are_ignored),
        cmocka_unit_test(readers_watch_the_last_writer_and_writers_their_predecessor),
        cmocka_unit_test(a_downgraded_writer_keeps_its_place),
        cmocka_unit_test(the_later_of_two_kinds_gets_the_conflict),
        cmocka_unit_test(exhausted_sequence_numbers_are_refused),
        cmocka_unit_test(a_missing_node_is_reported),
        cmocka_unit_test(node_names_of_other_libraries_are_parsed),
        cmocka_unit_test(observed_markers_are_waited_for),
        cmocka_unit_test(random_queues_follow_the_rules),
        cmocka_unit_test(a_holder_keeps_holding_when_others_leave),
        cmocka_unit_test(ordinary_names_are_not_escaped),
        cmocka_unit_test(names_that_are_invalid_paths_are_escaped),
        cmocka_unit_test(invalid_root_paths_are_rejected),
        cmocka_unit_test(random_names_round_trip),
        cmocka_unit_test(node_data_round_trips),
        cmocka_unit_test(a_kazoo_limit_is_parsed),
        cmocka_unit_test(kazoo_permits_and_queues_are_recognized),
        cmocka_unit_test(random_node_data_is_parsed_safely),
        cmocka_unit_test(a_walk_of_the_locks_cannot_reach_the_marks),
        cmocka_unit_test(a_stored_mark_is_found_and_parsed),
        cmocka_unit_test(a_node_name_carries_its_claim_id),
        cmocka_unit_test(a_multi_without_the_new_path_leaves_the_claim_in_doubt),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
