/* SPDX-License-Identifier: MIT */
/*
 * Authentication and ACLs. The minimal ACL is read from docs/stores/redis.md, whose path is the argument. It must be
 * sufficient, and each of its commands must be necessary. A command that is denied in the middle of a script must
 * leave no key without a TTL.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "stores/redis/fixture.h"

static const char *page;
static char        documented_rules[2048]; /* the rules of the page's ACL line, without user and password */

/* Reads the rules from the page's first "ACL SETUSER" line. */
static void read_documented_rules(void)
{
    char  line[2048];
    FILE *f = fopen(page, "r");

    assert_non_null(f);
    while (fgets(line, sizeof(line), f)) {
        char *at = strstr(line, "ACL SETUSER ");
        if (!at)
            continue;
        at += strlen("ACL SETUSER ");
        strtok(at, " \n"); /* the user */
        for (char *word; (word = strtok(NULL, " \n`")) != NULL;) {
            if (word[0] == '>' || word[0] == '<' || strcmp(word, "on") == 0)
                continue;
            strcat(documented_rules, documented_rules[0] ? " " : "");
            strcat(documented_rules, word);
        }
        break;
    }
    fclose(f);
    if (documented_rules[0] == '\0')
        fail_msg("%s has no line with ACL SETUSER", page);
}

static void set_user(const char *rules, const char *more)
{
    const char *words[128] = {"ACL", "SETUSER", "locker", "reset", "on", ">pw"};
    char        all[4096];
    int         n = 6;
    char       *save = NULL;

    snprintf(all, sizeof(all), "%s %s", rules, more);
    for (char *w = strtok_r(all, " ", &save); w && n < 128; w = strtok_r(NULL, " ", &save))
        words[n++] = w;
    redisContext *c = redisConnect("127.0.0.1", redis_port(server));
    redisReply   *reply = redisCommandArgv(c, n, words, NULL);
    assert_non_null(reply);
    if (reply->type == REDIS_REPLY_ERROR)
        fail_msg("ACL SETUSER: %s", reply->str);
    freeReplyObject(reply);
    redisFree(c);
}

static const char *user_url(const char *options)
{
    static char url[256];

    snprintf(url, sizeof(url), "redis://locker:pw@127.0.0.1:%d%s", redis_port(server), options);
    return url;
}

static int open_user(hf_client **client, const char *options, hf_error *err)
{
    memset(err, 0, sizeof(*err));
    return hf_open(client, user_url(options), HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_LEASE_MS), err);
}

/* ---- permissions ---- */

static bool count_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    ++*(int *)arg;
    return true;
}

static bool note_acl_finding(const hf_finding *finding, void *arg)
{
    char *worst = arg;

    if (strcasestr(finding->topic, "right") != NULL && finding->severity > 0)
        snprintf(worst, 400, "check: %s: %s", finding->topic, finding->text);
    return true;
}

#define TRY(call)                                                                                                      \
    do {                                                                                                               \
        memset(&err, 0, sizeof(err));                                                                                  \
        status = (call);                                                                                               \
        if (status != HF_OK) {                                                                                         \
            snprintf(message, size, "%s: %s: %s", #call, hf_status_name(status), err.text);                            \
            goto out;                                                                                                  \
        }                                                                                                              \
    } while (0)

/* Acquires, waits for, renews, lists, releases and breaks a lock of one kind. Returns whether all steps succeed. */
static bool kind_works(hf_client *a, hf_client *b, int kind, char *message, size_t size)
{
    hf_lock *holder = lock_of_kind(a, kind, "rights", 0);
    hf_lock *waiter = lock_of_kind(b, conflicting(kind), "rights", 0);
    hf_error err;
    int      status, seen = 0;
    acquirer w = {.status = HF_OK};
    int64_t  removed = 0;

    TRY(hf_acquire(holder, 0, NULL, &err));
    redis_reset_stats(server);
    acquirer_start(&w, waiter, SOON_MS, 0);
    assert_soon(scripts_run(server) > 0);
    sleep_ms(60); /* lets the waiter subscribe */
    TRY(hf_renew(holder, 30000, &err));
    TRY(hf_list(a, "rights", count_entry, &seen, &err));
    int64_t from = now_ms();
    TRY(hf_release(holder, &err));
    acquirer_join(&w);
    err = w.err;
    if (w.status != HF_OK || now_ms() - from > IN_TIME_MS) {
        snprintf(message, size, "the waiter: %s after %lld ms: %s", hf_status_name(w.status),
                 (long long)(now_ms() - from), err.text);
        status = 1;
        w.lock = NULL;
        goto out;
    }
    w.lock = NULL;
    TRY(hf_acquire(holder, 1000, NULL, &err));
    TRY(hf_break(b, "rights", NULL, &removed, &err));
    hf_release(holder, NULL);
    TRY(hf_list(a, NULL, count_entry, &seen, &err));
out:
    if (w.lock) {
        hf_cancel(waiter);
        acquirer_join(&w);
    }
    hf_release(holder, NULL);
    hf_free(holder);
    hf_free(waiter);
    return status == HF_OK;
}

static bool all_works(const char *options, int kinds, char *message, size_t size)
{
    hf_client *a = NULL, *b = NULL;
    hf_error   err;
    int        status;
    bool       ok = true;

    message[0] = '\0';
    TRY(open_user(&a, options, &err));
    TRY(open_user(&b, options, &err));
    for (int kind = 0; kind < kinds && ok; kind++)
        ok = kind_works(a, b, kind, message, size);
    if (ok)
        TRY(hf_check(a, note_acl_finding, message, &err));
    ok = ok && message[0] == '\0';
out:
    hf_close(a, 1000);
    hf_close(b, 1000);
    return ok && status == HF_OK;
}

static void the_documented_acl_is_sufficient(void **state)
{
    char message[800];

    (void)state;
    set_user(documented_rules, "");
    if (!all_works("", KIND_COUNT, message, sizeof(message)))
        fail_msg("%s", message);
    if (!all_works("?layout=plain", 1, message, sizeof(message)))
        fail_msg("plain: %s", message);
    assert_int_equal(redis_int(server, "EXISTS rights"), 0);
}

/* Locks work without these commands. But waiters poll, a fair queue detects dead waiters later, and listings and
 * checks show less. */
static bool is_optional(const char *command)
{
    static const char *const optional[] = {"subscribe",      "unsubscribe", "publish", "pubsub|numsub",
                                           "client|setname", "hstrlen",     "ping",    "wait"};

    for (size_t i = 0; i < sizeof(optional) / sizeof(optional[0]); i++)
        if (strcmp(optional[i], command) == 0)
            return true;
    return false;
}

static void each_documented_permission_is_necessary(void **state)
{
    char  all[2048], message[800], denial[64];
    char *save = NULL;
    int   mismatches = 0;

    (void)state;
    snprintf(all, sizeof(all), "%s", documented_rules);
    for (char *word = strtok_r(all, " ", &save); word; word = strtok_r(NULL, " ", &save)) {
        if (word[0] != '+' || word[1] == '@')
            continue;
        snprintf(denial, sizeof(denial), "-%s", word + 1);
        set_user(documented_rules, denial);
        redis_do(server, "FLUSHALL");
        bool ok = all_works("", KIND_COUNT, message, sizeof(message)) &&
                  all_works("?layout=plain", 1, message, sizeof(message));
        if (ok && !is_optional(word + 1)) {
            print_error("everything works without %s\n", word);
            mismatches++;
        } else if (!ok && is_optional(word + 1)) {
            print_error("without %s: %s\n", word, message);
            mismatches++;
        }
    }
    assert_int_equal(mismatches, 0);
}

/* The error names the denial, every key keeps a TTL, the name becomes free within a lease, and the client does not
 * flood the server with retries. */
static void a_denial_in_the_middle_of_a_script_leaves_no_permanent_key(void **state)
{
    static const char *const denied[] = {"hset",   "hincrby", "pexpire", "del",    "publish", "zadd", "zrem",
                                         "rpush",  "lpop",    "lrem",    "set",    "get",     "hdel", "hget",
                                         "zscore", "zincrby", "decrby",  "incrby", "time",    "pttl", "exists"};
    char                     denial[64], first[256];

    (void)state;
    for (size_t i = 0; i < sizeof(denied) / sizeof(denied[0]); i++) {
        snprintf(denial, sizeof(denial), "-%s", denied[i]);
        set_user("~* &* +@all", denial);
        for (int kind = 0; kind < KIND_COUNT; kind++) {
            hf_client *client;
            hf_error   err;
            if (open_user(&client, "", &err) != HF_OK)
                continue; /* hf_open() has already reported the denial */
            hf_lock *lock = lock_of_kind(client, kind, "denied", SHORT_LEASE_MS);
            redis_do(server, "FLUSHALL");
            redis_reset_stats(server);
            int status = hf_acquire(lock, 200, NULL, &err);
            if (status < 0 && strcasestr(err.text, denied[i]) == NULL && strcasestr(err.text, "right") == NULL &&
                strcasestr(err.text, "ACL") == NULL)
                fail_msg("-%s, %s: '%s' does not name what is missing", denied[i], kind_names[kind], err.text);
            if (status < 0)
                assert_status_err(HF_EREFUSED, status, &err);
            ttl_watch *w = ttl_watch_begin(server);
            sleep_ms(15);
            if (status == HF_OK)
                hf_release(lock, NULL);
            sleep_ms(15);
            if (ttl_watch_end(w, NULL, first, sizeof(first)) != 0)
                fail_msg("-%s, %s: %s has no TTL", denied[i], kind_names[kind], first);
            assert_true(redis_calls(server, "evalsha") < 60);
            hf_free(lock);
            hf_close(client, 100);
        }
    }
    set_user("~* &* +@all", "");
    redis_text(server, "ACL DELUSER locker");
    must_be_acquirable(KIND_MUTEX, "denied");
}

/* ---- authentication ---- */

static void must_be_refused(const char *url, const char *word, const char *secret)
{
    hf_client *client;
    hf_error   err = {0};
    int64_t    from = now_ms();
    int        status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), &err);

    if (status == HF_OK)
        hf_close(client, 0);
    assert_status_err(HF_EREFUSED, status, &err);
    assert_true(now_ms() - from < 3000);
    if (strcasestr(err.text, word) == NULL)
        fail_msg("'%s' does not say '%s'", err.text, word);
    assert_null(strstr(err.text, secret));
}

static void missing_and_wrong_passwords_are_refused(void **state)
{
    char url[128];

    (void)state;
    redis_do(server, "CONFIG SET requirepass sesame");
    snprintf(url, sizeof(url), "redis://127.0.0.1:%d", redis_port(server));
    must_be_refused(url, "wants a password", "sesame");
    snprintf(url, sizeof(url), "redis://:se-same@127.0.0.1:%d", redis_port(server));
    must_be_refused(url, "password", "se-same");
    snprintf(url, sizeof(url), "redis://nobody:se-same@127.0.0.1:%d", redis_port(server));
    must_be_refused(url, "password", "se-same");

    hf_client *client;
    hf_error   err = {0};
    snprintf(url, sizeof(url), "redis://:sesame@127.0.0.1:%d", redis_port(server));
    assert_status_err(HF_OK, hf_open(&client, url, NULL, &err), &err);
    assert_null(strstr(hf_client_url(client), "sesame"));
    hf_lock *lock = must_mutex(client, "auth", NULL);
    must_acquire(lock, 1000);
    must_release(lock);

    /* After a password change the next connection fails, and the error gives the reason. */
    redis_text(server, "AUTH sesame");
    redis_do(server, "CONFIG SET requirepass changed");
    redis_text(server, "AUTH changed");
    redis_do(server, "CLIENT KILL TYPE normal SKIPME yes");
    int status = hf_acquire(lock, 300, NULL, &err);
    assert_true(status == HF_EREFUSED || status == HF_EUNREACHABLE);
    if (strcasestr(err.text, "password") == NULL)
        fail_msg("'%s' does not speak of the password", err.text);
    assert_null(strstr(err.text, "sesame"));
    redis_do(server, "CONFIG SET requirepass %s", "");
    hf_free(lock);
    hf_close(client, 500);
}

/* The server replies NOPERM. */
static void a_name_outside_the_allowed_keys_is_refused(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    set_user("~lock:* ~*{lock:* &* +@all", "");
    assert_status_err(HF_OK, open_user(&client, "", &err), &err);
    hf_lock *lock = must_mutex(client, "outside", NULL);
    int      status = hf_acquire(lock, 500, NULL, &err);
    assert_status_err(HF_EREFUSED, status, &err);
    assert_int_equal(redis_int(server, "EXISTS outside"), 0);
    hf_free(lock);
    hf_close(client, 500);
    redis_text(server, "ACL DELUSER locker");
}

#define ALL_COMMANDS "&* +@all ~app:* ~holdfast_client:*"
#define KEYS_WITHOUT_MARKS                                                                                             \
    "~{app:* ~redisson_lock_*:{app:*} ~holdfast_wake:{app:*} ~holdfast_holders:{app:*} ~holdfast_dead:*"

static void an_acl_from_before_marks_allows_release_list_and_break(void **state)
{
    hf_client *client;
    hf_error   err;
    int64_t    removed;

    (void)state;
    set_user(ALL_COMMANDS, KEYS_WITHOUT_MARKS);
    redis_do(server, "MSET holdfast_mark:{app:job} mark foreign data");
    assert_status_err(HF_OK, open_user(&client, "?prefix=app:", &err), &err);
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, kind_names[kind], 60000);

        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
        must_acquire(lock, HF_NOWAIT);
        must_hold(client, NULL, 1, 0);
        assert_status_err(HF_OK, hf_break(client, kind_names[kind], NULL, &removed, &err), &err);
        assert_int_equal(removed, 1);
        hf_free(lock);
    }
    must_close(client);
    redis_text(server, "ACL DELUSER locker");
}

static void once_is_refused_at_once_without_the_right_to_write_marks(void **state)
{
    static const char *const rules[] = {KEYS_WITHOUT_MARKS, KEYS_WITHOUT_MARKS " %R~holdfast_mark:*", "~* -set",
                                        "~* -type"};
    hf_client               *client;
    hf_lock                 *once;
    hf_error                 err;

    (void)state;
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        set_user(ALL_COMMANDS, rules[i]);
        assert_status_err(HF_OK, open_user(&client, "?prefix=app:&fence=redisson", &err), &err);
        assert_status(HF_OK, hf_once(&once, client, "job", FOR_A_DAY(), NULL, NULL));
        assert_status_err(HF_EREFUSED, hf_acquire(once, HF_NOWAIT, NULL, &err), &err);
        assert_int_equal(redis_int(server, "EXISTS app:job holdfast_mark:{app:job}"), 0);
        hf_free(once);
        hf_close(client, 0);
    }
    redis_text(server, "ACL DELUSER locker");
}

static void a_forget_reports_a_mark_that_it_may_only_read(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    set_user(ALL_COMMANDS, KEYS_WITHOUT_MARKS " %R~holdfast_mark:*");
    redis_do(server, "SET holdfast_mark:{app:job} mark");
    assert_status_err(HF_OK, open_user(&client, "?prefix=app:", &err), &err);
    assert_status_err(HF_EREFUSED, forget_mark(client, "job", &err), &err);
    assert_non_null(strstr(err.text, "stays: the user may not write"));
    must_close(client);
    redis_text(server, "ACL DELUSER locker");
}

static int start(void **state)
{
    int status = fixture_start(state);

    read_documented_rules();
    return status;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        fixture_test(the_documented_acl_is_sufficient),
        fixture_test(each_documented_permission_is_necessary),
        fixture_test(a_denial_in_the_middle_of_a_script_leaves_no_permanent_key),
        fixture_test(missing_and_wrong_passwords_are_refused),
        fixture_test(a_name_outside_the_allowed_keys_is_refused),
        fixture_test(an_acl_from_before_marks_allows_release_list_and_break),
        fixture_test(once_is_refused_at_once_without_the_right_to_write_marks),
        fixture_test(a_forget_reports_a_mark_that_it_may_only_read),
    };
    if (argc != 2) {
        fprintf(stderr, "usage: %s PAGE\n", argv[0]);
        return 2;
    }
    page = argv[1];
    return cmocka_run_group_tests_name("redis, ACL", tests, start, fixture_stop);
}
