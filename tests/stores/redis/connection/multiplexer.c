/* SPDX-License-Identifier: MIT */
/*
 * The multiplexer against a real server, partly through a proxy. Each reply reaches its own command despite delays,
 * cuts, refusals and timeouts. threads.c tests concurrent use.
 */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "stores/redis/connection/group.h"
#include "stores/redis/connection/multiplexer_state.h"
#include "stores/redis/unit_fixture.h"

static void small_large_and_error_replies_are_delivered(void **state)
{
    fixture     f;
    redisReply *reply;
    char       *big = malloc(300001);

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    assert_true(fixture_echo(&f, PATIENCE_MS));
    reply = fixture_call(&f, PATIENCE_MS, "NONSENSE", "x");
    assert_non_null(reply);
    assert_int_equal(reply->type, REDIS_REPLY_ERROR);
    freeReplyObject(reply);
    memset(big, 'x', 300000);
    big[300000] = '\0';
    reply = fixture_call(&f, PATIENCE_MS, "ECHO", big);
    assert_non_null(reply);
    assert_int_equal(reply->len, 300000);
    freeReplyObject(reply);
    free(big);
    assert_true(fixture_echo(&f, PATIENCE_MS));
    assert_int_equal(hf__multiplexer_generation(f.mux), 0);
    fixture_close(&f);
}

static void the_handshake_learns_server_info_and_clock(void **state)
{
    fixture         f;
    hf__server_info info;
    char            address[400], run_id[64];
    int64_t         off_us, now_us;

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    hf__multiplexer_server_info(f.mux, &info);
    snprintf(run_id, sizeof run_id, "run_id:%s\r\n", info.run_id);
    assert_int_equal(strlen(info.run_id), 40);
    assert_non_null(strstr(redis_text(fixture_server, "INFO server"), run_id));
    assert_true(info.version[0] >= '3' && info.version[0] <= '9');
    assert_true(info.has_time && !info.replica);
    off_us = hf__now_us() + hf__multiplexer_offset_us(f.mux) - hf__wall_us();
    assert_true(off_us > -2 * HF_US_PER_S && off_us < 2 * HF_US_PER_S);
    assert_int_equal(strncmp(hf__multiplexer_address(f.mux, address, sizeof address), "127.0.0.1:", 10), 0);
    assert_non_null(strstr(redis_text(fixture_server, "CLIENT LIST"), "name=holdfast:conn-test:"));
    /* A time that is consistent with the estimate leaves it unchanged. A different time replaces it. */
    off_us = hf__multiplexer_offset_us(f.mux);
    now_us = hf__now_us();
    hf__multiplexer_update_clock(f.mux, now_us + off_us, now_us - 1000);
    assert_int_equal(hf__multiplexer_offset_us(f.mux), off_us);
    hf__multiplexer_update_clock(f.mux, hf__now_us() + off_us + 60 * HF_US_PER_S, hf__now_us() - 1000);
    assert_true(hf__multiplexer_offset_us(f.mux) > off_us + 59 * HF_US_PER_S);
    fixture_close(&f);
}

/* The reply to a command that timed out must not reach a later command. */
static void a_late_reply_is_discarded(void **state)
{
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;
    echo    e;
    int     rule;

    (void)state;
    fixture_open_proxy(&f, p);
    rule = proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
    for (int sent = 0, tries = 0; sent < 3; tries++) { /* on a busy machine, a command may time out unsent */
        assert_true(tries < 300);
        assert_false(fixture_echo(&f, 20));
        assert_int_equal(f.err.status, HF_EUNREACHABLE);
        echo_prepare(&e, 20);
        hf__multiplexer_submit(f.mux, &e.command, false);
        echo_await(&e);
        assert_false(e.answered || e.wrong);
        sent += e.command.maybe_sent;
        free(e.text);
    }
    proxy_remove(p, rule);
    proxy_release(p);
    assert_true(fixture_echo(&f, PATIENCE_MS));
    assert_int_equal(hf__multiplexer_generation(f.mux), 0);
    fixture_close(&f);
    proxy_end(p);
}

/* After a server timeout without a reply, sent commands fail with an unknown outcome and the client reconnects. */
static void a_stopped_server_times_out(void **state)
{
    fixture f;
    echo    e;
    int64_t begin_us;

    (void)state;
    fixture_timeout_ms = TIMEOUT_MS;
    fixture_open(&f, redis_url(fixture_server));
    redis_stop(fixture_server);
    begin_us = hf__now_us();
    echo_prepare(&e, PATIENCE_MS);
    hf__multiplexer_submit(f.mux, &e.command, true);
    hf__multiplexer_drive(f.mux, &e.finished, e.command.deadline_us);
    assert_false(e.answered || e.wrong);
    assert_true(e.command.maybe_sent);
    assert_true(hf__now_us() - begin_us >= (TIMEOUT_MS - 10) * HF_US_PER_MS);
    free(e.text);
    echo_prepare(&e, PATIENCE_MS); /* the same without a driver */
    hf__multiplexer_submit(f.mux, &e.command, false);
    echo_await(&e);
    assert_false(e.answered || e.wrong);
    free(e.text);
    redis_cont(fixture_server);
    fixture_await_echo(&f);
    assert_true(hf__multiplexer_generation(f.mux) >= 1);
    fixture_close(&f);
}

static void the_client_reconnects_after_a_restart(void **state)
{
    fixture f;

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    for (int i = 0; i < 2; i++) {
        redis_kill(fixture_server);
        assert_false(fixture_echo(&f, PATIENCE_MS));
        assert_int_equal(f.err.status, HF_EUNREACHABLE);
        assert_false(fixture_echo(&f, PATIENCE_MS));
        assert_non_null(strstr(f.err.text, "127.0.0.1"));
        redis_restart(fixture_server);
        fixture_await_echo(&f);
    }
    fixture_close(&f);
}

static void await_no_leader(hf__multiplexer *mux)
{
    for (bool leading = true; leading; usleep(1000)) {
        pthread_mutex_lock(&mux->mutex);
        leading = mux->leading;
        pthread_mutex_unlock(&mux->mutex);
    }
}

/* No command fails because the server closed an idle connection. */
static void a_killed_idle_connection_is_replaced(void **state)
{
    int64_t begin_us = hf__now_us();
    fixture f;
    echo    e;

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    for (unsigned i = 1; i <= 4; i++) {
        await_no_leader(f.mux);
        redis_do(fixture_server, "CLIENT KILL TYPE normal SKIPME yes");
        usleep(50000);
        echo_prepare(&e, PATIENCE_MS);
        hf__multiplexer_submit(f.mux, &e.command, i % 2 == 0);
        if (i % 2 == 0)
            hf__multiplexer_drive(f.mux, &e.finished, e.command.deadline_us);
        echo_await(&e);
        assert_true(e.answered && !e.wrong);
        assert_int_equal(hf__multiplexer_generation(f.mux), i);
        free(e.text);
    }
    assert_true(hf__now_us() - begin_us < PATIENCE_MS / 2 * HF_US_PER_MS); /* nothing waits for a deadline */
    fixture_close(&f);
}

/* Cuts a reply at every other byte, with FIN and with RST. */
static void a_truncated_reply_fails_its_command_once(void **state)
{
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;
    echo    e;

    (void)state;
    fixture_open_proxy(&f, p);
    for (int bytes = 0; bytes < 39; bytes += 2) { /* $32 CR LF, 32 digits, CR LF */
        int rule = proxy_add(p, &(proxy_rule){.way = PROXY_DOWN,
                                              .what = PROXY_CUT,
                                              .match = "$32",
                                              .times = 1,
                                              .bytes = bytes,
                                              .end = bytes % 4 == 0 ? PROXY_RST : PROXY_FIN});
        echo_prepare(&e, PATIENCE_MS);
        hf__multiplexer_submit(f.mux, &e.command, true);
        hf__multiplexer_drive(f.mux, &e.finished, e.command.deadline_us);
        assert_int_equal(e.calls, 1);
        assert_false(e.answered || e.wrong);
        assert_true(e.command.maybe_sent);
        free(e.text);
        proxy_remove(p, rule);
        fixture_await_echo(&f);
    }
    fixture_close(&f);
    proxy_end(p);
}

/* During an outage the client connects about ten times a second. Commands in between fail at once. */
static void connection_attempts_are_rate_limited(void **state)
{
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;
    int64_t before, calls = 0, begin_us, accepted;
    int     rule;

    (void)state;
    fixture_open_proxy(&f, p);
    rule = proxy_add(p, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .bytes = 0, .end = PROXY_RST});
    before = proxy_get_stats(p).accepted;
    begin_us = hf__now_us();
    while (calls < 200 || hf__now_us() - begin_us < HF_US_PER_S) {
        assert_false(fixture_echo(&f, PATIENCE_MS));
        assert_int_not_equal(f.err.text[0], '\0');
        calls++;
    }
    accepted = proxy_get_stats(p).accepted - before;
    assert_true(calls > 2 * accepted);
    assert_true(accepted <= 10 + 10 * (hf__now_us() - begin_us) / HF_US_PER_S);
    proxy_remove(p, rule);
    fixture_await_echo(&f);
    fixture_close(&f);
    proxy_end(p);
}

/* This is what the client does after READONLY. */
static void reconnect_opens_a_new_connection(void **state)
{
    fixture f;
    echo    e;

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    hf__multiplexer_reconnect(f.mux, "takes no writes (READONLY)");
    fixture_await_echo(&f);
    assert_int_equal(hf__multiplexer_generation(f.mux), 1);
    echo_prepare(&e, PATIENCE_MS);
    hf__multiplexer_submit(f.mux, &e.command, false);
    hf__multiplexer_reconnect(f.mux, "takes no writes (READONLY)");
    echo_await(&e);
    assert_false(e.wrong);
    free(e.text);
    fixture_await_echo(&f);
    /* The handshake rejects a replica. */
    redis_do(fixture_server, "REPLICAOF 127.0.0.1 %d", fixture_dead_port());
    hf__multiplexer_reconnect(f.mux, "takes no writes (READONLY)");
    assert_false(fixture_echo(&f, PATIENCE_MS));
    assert_non_null(strstr(f.err.text, "replica"));
    redis_do(fixture_server, "REPLICAOF NO ONE");
    fixture_await_echo(&f);
    fixture_close(&f);
}

/* A dead host costs at most its share of the timeout. */
static void dead_hosts_are_skipped(void **state)
{
    char    url[128];
    fixture f;
    int     dead = fixture_dead_port();

    (void)state;
    snprintf(url, sizeof url, "redis-cluster://127.0.0.1:%d,[::1]:%d,localhost:%d", dead, dead,
             redis_port(fixture_server));
    fixture_open(&f, url);
    assert_true(fixture_echo(&f, PATIENCE_MS));
    fixture_close(&f);
    snprintf(url, sizeof url, "redis://127.0.0.1:%d", dead);
    assert_int_equal(fixture_try_open(&f, url), HF_EUNREACHABLE);
    assert_non_null(strstr(f.err.text, url + strlen("redis://")));
    assert_non_null(strstr(f.err.text, "refused"));
    fixture_close(&f);
}

/* ---- permissions ---- */

static void handshake_errors_are_reported(void **state)
{
    char    url[128];
    fixture f;

    (void)state;
    redis_do(fixture_server, "ACL SETUSER ann on >secret ~* +@all");
    redis_do(fixture_server, "ACL SETUSER bob on >secret ~* +echo");
    snprintf(url, sizeof url, "redis://ann:wrong@127.0.0.1:%d", redis_port(fixture_server));
    assert_int_equal(fixture_try_open(&f, url), HF_EREFUSED);
    assert_non_null(strstr(f.err.text, "WRONGPASS"));
    assert_null(strstr(f.err.text, "wrong@"));
    fixture_close(&f);
    snprintf(url, sizeof url, "redis://:some@127.0.0.1:%d", redis_port(fixture_server));
    assert_int_equal(fixture_try_open(&f, url), HF_EREFUSED);
    assert_non_null(strstr(f.err.text, "no password set"));
    fixture_close(&f);
    snprintf(url, sizeof url, "redis://ann:secret@127.0.0.1:%d/3", redis_port(fixture_server));
    fixture_open(&f, url);
    assert_non_null(strstr(redis_text(fixture_server, "CLIENT LIST"), " db=3 "));
    assert_true(fixture_echo(&f, PATIENCE_MS));
    fixture_close(&f);
    snprintf(url, sizeof url, "redis://bob:secret@127.0.0.1:%d",
             redis_port(fixture_server)); /* may not run INFO, TIME or SETNAME */
    fixture_open(&f, url);
    assert_true(fixture_echo(&f, PATIENCE_MS));
    fixture_close(&f);
    snprintf(url, sizeof url, "redis://127.0.0.1:%d/99", redis_port(fixture_server));
    assert_int_equal(fixture_try_open(&f, url), HF_EREFUSED);
    assert_non_null(strstr(f.err.text, "database 99"));
    fixture_close(&f);
    redis_do(fixture_server, "CONFIG SET maxclients 1");
    assert_int_equal(fixture_try_open(&f, redis_url(fixture_server)), HF_EUNREACHABLE);
    assert_non_null(strstr(f.err.text, "max number of clients"));
    fixture_close(&f);
    redis_do(fixture_server, "CONFIG SET maxclients 1000");
}

/* ---- invalid replies and other faults ---- */

static void replace_reply(proxy *p, fixture *f, const char *with, size_t len)
{
    int rule = proxy_add(
        p, &(proxy_rule){
               .way = PROXY_DOWN, .what = PROXY_REPLACE, .match = "$32", .times = 1, .with = with, .with_len = len});

    assert_false(fixture_echo(f, PATIENCE_MS));
    assert_int_equal(f->err.status, HF_EUNREACHABLE);
    proxy_remove(p, rule);
    fixture_await_echo(f);
}

static void an_invalid_reply_only_ends_the_connection(void **state)
{
    static const char *const replies[] = {
        "HTTP/1.1 400 Bad Request\r\n\r\n",
        "*2147483647\r\n",
        "*-5\r\n",
        "$-9\r\n",
        "*600000\r\n",
        ":x\r\n",
        "*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n:1\r\n",
    };
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;

    (void)state;
    fixture_open_proxy(&f, p);
    for (size_t i = 0; i < sizeof replies / sizeof replies[0]; i++)
        replace_reply(p, &f, replies[i], strlen(replies[i]));
    /* Nested arrays announce more elements in total than the limit allows. */
    replace_reply(p, &f, "*3\r\n*300000\r\n*300000\r\n", 22);
    fixture_close(&f);
    proxy_end(p);
}

/* The client also recovers once descriptors are available again. */
static void running_out_of_descriptors_is_reported(void **state)
{
    struct rlimit before, few;
    fixture       f;

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    getrlimit(RLIMIT_NOFILE, &before);
    few = before;
    few.rlim_cur = 3;
    setrlimit(RLIMIT_NOFILE, &few);
    hf__multiplexer_reconnect(f.mux, "takes no writes (READONLY)");
    while (hf__multiplexer_generation(f.mux) == 0 && fixture_echo(&f, PATIENCE_MS))
        usleep(1000);
    assert_false(fixture_echo(&f, PATIENCE_MS));
    assert_int_equal(f.err.status, HF_EEXHAUSTED);
    setrlimit(RLIMIT_NOFILE, &before);
    fixture_await_echo(&f);
    fixture_close(&f);
}

/* Sends more than the socket buffers hold, while the peer does not read. */
static void a_partial_write_is_continued(void **state)
{
    const size_t size = 4 << 20;
    proxy       *p = proxy_start(redis_upstream(fixture_server));
    char        *big = malloc(size + 1);
    fixture      f;
    echo         e[6];

    (void)state;
    assert_non_null(big);
    memset(big, 'x', size);
    big[size] = '\0';
    fixture_open_proxy(&f, p);
    for (int driven = 0; driven <= 1; driven++) {
        proxy_add(p, &(proxy_rule){.way = PROXY_UP, .what = PROXY_STALL});
        for (size_t i = 0; i < 6; i++) {
            echo_prepare(&e[i], PATIENCE_MS);
            free(e[i].text);
            e[i].text = format_command(&e[i].command.len, "ECHO", i % 2 == 0 ? big : e[i].expected);
            assert_non_null(e[i].text);
            e[i].command.text = e[i].text;
            hf__multiplexer_submit(f.mux, &e[i].command, false);
        }
        usleep(100000);
        assert_false(atomic_load(&e[0].finished));
        proxy_clear(p);
        if (driven == 1)
            assert_true(fixture_echo(&f, PATIENCE_MS));
        for (size_t i = 0; i < 6; i++) {
            echo_await(&e[i]);
            assert_string_equal(e[i].reason, "");
            assert_int_equal(e[i].wrong, i % 2 == 0); /* the large replies differ from `expected` */
            free(e[i].text);
        }
    }
    assert_int_equal(hf__multiplexer_generation(f.mux), 0);
    free(big);
    fixture_close(&f);
    proxy_end(p);
}

typedef struct wire_log {
    atomic_bool answered; /* WAIT has its reply */
    atomic_bool early;    /* a later command was sent before that */
} wire_log;

static void log_wire(void *arg, int side, const char *bytes, size_t len)
{
    wire_log *l = arg;

    if (side == PROXY_DOWN && len >= 4 && memcmp(bytes, ":0\r\n", 4) == 0)
        atomic_store(&l->answered, true);
    if (side == PROXY_UP && memmem(bytes, len, "ECHO", 4) != NULL && !atomic_load(&l->answered))
        atomic_store(&l->early, true);
}

/* Valkey 9.0 and 9.1 may leave such a command unread until more data arrives. */
static void wait_holds_back_later_commands(void **state)
{
    proxy   *p = proxy_start(redis_upstream(fixture_server));
    wire_log l = {.answered = false};
    fixture  f;
    echo     wait, after;

    (void)state;
    proxy_tap(p, log_wire, &l);
    fixture_open_proxy(&f, p);
    echo_prepare(&wait, PATIENCE_MS);
    echo_prepare(&after, PATIENCE_MS);
    wait.command.text = "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$3\r\n200\r\n";
    wait.command.len = strlen(wait.command.text);
    wait.command.blocks = true;
    hf__multiplexer_submit(f.mux, &wait.command, false);
    hf__multiplexer_submit(f.mux, &after.command, false);
    echo_await(&wait);
    echo_await(&after);
    assert_true(after.answered && !after.wrong);
    assert_true(atomic_load(&l.answered) && !atomic_load(&l.early));
    free(wait.text);
    free(after.text);
    fixture_close(&f);
    proxy_end(p);
}

static int descriptors(void)
{
    DIR *dir = opendir("/proc/self/fd");
    int  count = 0;

    assert_non_null(dir);
    while (readdir(dir) != NULL)
        count++;
    closedir(dir);
    return count;
}

/* A silent connection is kept for releases. Once it is closed they would pile up, so the client drops it. */
static void a_silent_connection_is_dropped_once_closed(void **state)
{
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;
    echo    e;
    int     rest; /* descriptors without the connection and the proxy's three sockets */
    int64_t until_us;

    (void)state;
    fixture_timeout_ms = TIMEOUT_MS;
    fixture_open_proxy(&f, p);
    rest = descriptors() - 4;
    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    echo_prepare(&e, PATIENCE_MS);
    hf__multiplexer_submit(f.mux, &e.command, false);
    echo_await(&e);
    assert_true(e.command.maybe_sent);
    free(e.text);
    proxy_refuse(p, true);
    proxy_drop(p, PROXY_RST);
    until_us = hf__after_ms(hf__now_us(), PATIENCE_MS);
    do {
        echo_prepare(&e, TIMEOUT_MS);
        e.command.is_release = true;
        hf__multiplexer_submit(f.mux, &e.command, false);
        echo_await(&e);
        free(e.text);
    } while (descriptors() > rest && hf__now_us() < until_us);
    assert_int_equal(descriptors(), rest);
    fixture_close(&f);
    proxy_end(p);
}

/* The leader reports a stale address right after a failed handshake, without the mutex. Other reports hold it. */
static void switch_server_once(void *arg, const hf__hosts *)
{
    fixture        *f = arg;
    struct timespec soon;

    timespec_get(&soon, TIME_UTC);
    soon.tv_sec++;
    if (pthread_mutex_timedlock(&f->mux->mutex, &soon) != 0)
        return;
    pthread_mutex_unlock(&f->mux->mutex);
    f->endpoint.on_stale = nullptr;
    hf__multiplexer_switch_server(f->mux, &(hf_error){.status = HF_EUNREACHABLE, .text = "moved"});
}

static void a_failed_handshake_with_the_old_master_fails_no_command(void **)
{
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;

    fixture_open_proxy(&f, p);
    hf__multiplexer_free(f.mux);
    f.endpoint.on_stale = switch_server_once;
    f.endpoint.arg = &f;
    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
    assert_int_equal(hf__multiplexer_new_lazy(&f.mux, &f.config, &f.endpoint, &f.env, f.loop, nullptr), HF_OK);
    assert_true(fixture_echo(&f, PATIENCE_MS));
    assert_null(f.endpoint.on_stale);
    fixture_close(&f);
    proxy_end(p);
}

/* Each reply makes the next command, for the other multiplexer. */
typedef struct rally {
    hf__command      command;
    hf__multiplexer *muxes[2];
    int              left;
    atomic_bool      finished;
} rally;

static void hit_back(hf__command *command, redisReply *reply, const hf_error *)
{
    rally *r = command->owner;

    if (reply != nullptr && --r->left > 0)
        hf__multiplexer_submit(r->muxes[r->left % 2], command, true);
    else
        atomic_store(&r->finished, true);
    freeReplyObject(reply);
}

/* If the driver polled only what was busy before a reply, every other command would lose a tenth of a second. */
static void a_group_polls_for_a_command_that_a_reply_has_caused(void **)
{
    fixture     a, b;
    atomic_bool never = false;
    int64_t     until_us = hf__after_ms(hf__now_us(), PATIENCE_MS);
    rally       r = {.command = {.text = "PING\r\n", .len = 6, .deadline_us = until_us, .done = hit_back, .owner = &r},
                     .left = 1000};

    fixture_open(&a, redis_url(fixture_server));
    fixture_open(&b, redis_url(fixture_server));
    r.muxes[0] = a.mux, r.muxes[1] = b.mux;
    hf__multiplexer_submit(a.mux, &r.command, true);
    hf__group_drive(&(hf__group){.muxes = {a.mux, b.mux},
                                 .count = 2,
                                 .finished = &r.finished,
                                 .ready = &never,
                                 .until_us = until_us,
                                 .wakeup = HF__WAKEUP_CLOSED});
    fixture_close(&a);
    fixture_close(&b);
    assert_int_equal(r.left, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_large_and_error_replies_are_delivered),
        cmocka_unit_test(the_handshake_learns_server_info_and_clock),
        cmocka_unit_test(a_late_reply_is_discarded),
        cmocka_unit_test(a_stopped_server_times_out),
        cmocka_unit_test(the_client_reconnects_after_a_restart),
        cmocka_unit_test(a_killed_idle_connection_is_replaced),
        cmocka_unit_test(a_truncated_reply_fails_its_command_once),
        cmocka_unit_test(connection_attempts_are_rate_limited),
        cmocka_unit_test(reconnect_opens_a_new_connection),
        cmocka_unit_test(dead_hosts_are_skipped),
        cmocka_unit_test(handshake_errors_are_reported),
        cmocka_unit_test(an_invalid_reply_only_ends_the_connection),
        cmocka_unit_test(running_out_of_descriptors_is_reported),
        cmocka_unit_test(a_partial_write_is_continued),
        cmocka_unit_test(wait_holds_back_later_commands),
        cmocka_unit_test(a_silent_connection_is_dropped_once_closed),
        cmocka_unit_test(a_failed_handshake_with_the_old_master_fails_no_command),
        cmocka_unit_test(a_group_polls_for_a_command_that_a_reply_has_caused),
    };

    return cmocka_run_group_tests_name("redis-multiplexer", tests, fixture_start_server, fixture_end_server);
}
