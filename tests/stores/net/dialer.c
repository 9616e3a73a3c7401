/* SPDX-License-Identifier: MIT */
/*
 * The dialer's policy, on a clock that only the test moves. The test's own thread plays the servers, on loopback ports.
 * In its protocol the client sends one byte, and the server accepts with 'y' or refuses with 'n'.
 */
#include "stores/net/dialer.h"

#include <netdb.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/io/stagger.h"
#include "base/time/clock.h"
#include "lib/timing.h"

constexpr size_t  SERVERS = 3;
constexpr int64_t TIMEOUT_MS = 2000;
constexpr int64_t STAGGER_MS = 250;
constexpr int64_t PATIENCE_MS = 20000; /* of real time */

#define HOST(name) {(char *)(name), (char *)"1"}

static hf__dialer      dialer;
static hf__dial_plan   plan;
static hf_error        err;
static hf__host_port   host = HOST("127.0.0.1");
static hf__address     addresses[SERVERS];
static int             listeners[SERVERS];
static int             connections; /* that have asked, and are not closed */
static _Atomic int64_t clock_us;
static atomic_bool     resolver_hangs;

/* ---- the protocol and the name service ---- */

typedef struct connection {
    hf__stream stream;
    bool       has_asked;
} connection;

static void destroy(hf__stream *stream)
{
    connections -= ((connection *)stream)->has_asked;
    hf__stream_close(stream);
    free(stream);
}

static int shake_hands(hf__stream *stream, void *, hf_error *error)
{
    connection *self = (connection *)stream;
    char        reply;

    if (!self->has_asked)
        assert_int_equal(hf__socket_send(stream->fd, "?", 1), 1);
    connections += !self->has_asked;
    self->has_asked = true;
    if (hf__socket_receive(stream->fd, &reply, 1, 0) != 1)
        return 0;
    return reply == 'y' ? 1 : hf__fail(error, HF_EREFUSED, "refused");
}

/* "all.test" has the addresses of all servers, and any other name has none. */
__attribute__((visibility("hidden"))) int getaddrinfo(const char *name, const char *, const struct addrinfo *hints,
                                                      struct addrinfo **list)
{
    if ((hints->ai_flags & AI_NUMERICHOST) != 0)
        return EAI_NONAME;
    while (strcmp(name, "slow.test") == 0 && atomic_load(&resolver_hangs))
        timing_sleep_ms(1);
    if (strcmp(name, "all.test") != 0)
        return EAI_NONAME;
    *list = calloc(SERVERS, sizeof **list);
    for (size_t i = 0; i < SERVERS; i++)
        (*list)[i] = (struct addrinfo){.ai_addr = (struct sockaddr *)&addresses[i].socket,
                                       .ai_addrlen = addresses[i].len,
                                       .ai_next = i + 1 < SERVERS ? *list + i + 1 : nullptr};
    return 0;
}

__attribute__((visibility("hidden"))) void freeaddrinfo(struct addrinfo *list)
{
    free(list);
}

/* ---- the fixture ---- */

static int64_t read_clock(void)
{
    return atomic_load(&clock_us);
}

static int new_socket(int family)
{
    int fd = socket(family, SOCK_STREAM, 0);

    if (fd < 0)
        abort();
    return fd;
}

/* A server is silent until the test answers for it. */
static int set_up(void **)
{
    static const hf__dial_protocol protocol = {
        .size = sizeof(connection), .destroy = destroy, .shake_hands = shake_hands};
    static const hf__tls_config plaintext;

    for (size_t i = 0; i < SERVERS; i++) {
        struct sockaddr_in any_port = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        listeners[i] = new_socket(AF_INET);
        addresses[i] = (hf__address){.host = &host, .len = sizeof any_port};
        assert_int_equal(bind(listeners[i], (struct sockaddr *)&any_port, sizeof any_port), 0);
        assert_int_equal(listen(listeners[i], 8), 0);
        assert_int_equal(getsockname(listeners[i], (struct sockaddr *)&addresses[i].socket, &addresses[i].len), 0);
    }
    plan = (hf__dial_plan){.protocol = &protocol,
                           .kind = "the server",
                           .tls = &plaintext,
                           .addresses = addresses,
                           .count = SERVERS,
                           .timeout_us = TIMEOUT_MS * HF_US_PER_MS,
                           .deadline_us = hf__after_ms(read_clock(), TIMEOUT_MS)};
    return 0;
}

static int tear_down(void **)
{
    atomic_store(&resolver_hangs, false);
    hf__dialer_finish(&dialer);
    for (size_t i = 0; i < SERVERS; i++)
        close(listeners[i]);
    assert_int_equal(connections, 0);
    return 0;
}

static void close_port(size_t server)
{
    close(listeners[server]);
    listeners[server] = -1;
}

static void use_hosts(const hf__host_port *hosts, size_t count)
{
    plan.addresses = nullptr;
    plan.hosts = hosts;
    plan.count = count;
}

static const hf__dial *dial_at(size_t index)
{
    const hf__dial *dial = dialer.dials;

    while (index-- > 0 && dial != nullptr)
        dial = dial->next;
    return dial;
}

static int advance_by(int64_t ms)
{
    atomic_fetch_add(&clock_us, ms * HF_US_PER_MS);
    return hf__dialer_advance(&dialer, &err);
}

/* Advances, while the clock stands still, until this dial is in this state. Returns the last result. */
static int await_state(size_t index, hf__dial_state state)
{
    for (int64_t until_ms = timing_now_ms() + PATIENCE_MS;; timing_sleep_ms(1)) {
        int result = advance_by(0);
        if (dial_at(index) != nullptr && dial_at(index)->state == state)
            return result;
        assert_int_equal(result, 0);
        assert_true(timing_now_ms() < until_ms);
    }
}

static void start_until(size_t index, hf__dial_state state)
{
    hf__dialer_start(&dialer, &plan);
    assert_int_equal(await_state(index, state), 0);
}

static int accept_client(size_t server)
{
    assert_int_equal(poll(&(struct pollfd){.fd = listeners[server], .events = POLLIN}, 1, PATIENCE_MS), 1);
    return accept(listeners[server], nullptr, nullptr);
}

static void answer(size_t server, char reply)
{
    int  fd = accept_client(server);
    char request;

    assert_int_equal(read(fd, &request, 1), 1);
    assert_int_equal(write(fd, &reply, 1), 1);
    close(fd);
}

/* ---- the cases ---- */

static void a_silent_address_costs_the_stagger(void **)
{
    struct pollfd want;

    start_until(0, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(hf__dialer_poll_for(&dialer, &want, 1), hf__after_ms(read_clock(), STAGGER_MS));
    assert_int_equal(advance_by(STAGGER_MS - 1), 0);
    assert_int_equal(dial_at(1)->state, HF__DIAL_QUEUED);
    assert_int_equal(advance_by(1), 0);
    await_state(1, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(hf__dialer_poll_for(&dialer, &want, 1), hf__after_ms(read_clock(), HF__DIAL_RECHECK_MS));
    answer(1, 'y');
    assert_int_equal(await_state(1, HF__DIAL_OPEN), 1);
    assert_int_equal(dial_at(2)->state, HF__DIAL_QUEUED);

    hf__stream *winner = hf__dialer_take(&dialer);
    hf__dialer_finish(&dialer);
    assert_int_equal(connections, 1);
    destroy(winner);
}

static void a_slow_address_still_wins(void **)
{
    start_until(0, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(advance_by(STAGGER_MS), 0);
    await_state(1, HF__DIAL_SHAKING_HANDS);
    answer(0, 'y');
    assert_int_equal(await_state(0, HF__DIAL_OPEN), 1);
}

static void a_failure_starts_the_next_at_once_and_a_refusal_is_reported(void **)
{
    close_port(0);
    close_port(2);
    start_until(1, HF__DIAL_SHAKING_HANDS);
    assert_non_null(strstr(dial_at(0)->err.text, "cannot connect to the server 127.0.0.1:1"));
    answer(1, 'n');
    assert_int_equal(await_state(2, HF__DIAL_FAILED), HF_EREFUSED);
    assert_string_equal(err.text, "refused");
}

static void handshakes_may_have_to_take_turns(void **)
{
    plan.one_at_a_time = true;
    plan.reply_ms = 1000;
    start_until(0, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(advance_by(STAGGER_MS), 0);
    await_state(1, HF__DIAL_READY);
    assert_int_equal(advance_by(plan.reply_ms - STAGGER_MS - 1), 0);
    await_state(2, HF__DIAL_READY);
    assert_int_equal(dial_at(1)->state, HF__DIAL_READY);
    assert_int_equal(advance_by(1), 0);
    assert_true(dial_at(0)->has_timed_out);
    assert_int_equal(advance_by(plan.reply_ms - 1), 0); /* its wait for its turn does not count */
    assert_int_equal(dial_at(2)->state, HF__DIAL_READY);
    answer(1, 'y');
    assert_int_equal(await_state(1, HF__DIAL_OPEN), 1);
}

/* The lookup takes a second, and then the servers are silent. */
static void assert_ends_after(int64_t ms)
{
    static const hf__host_port all = HOST("all.test");

    use_hosts(&all, 1);
    hf__dialer_start(&dialer, &plan);
    assert_true(hf__dial_step(dialer.dials, &dialer.plan));
    atomic_fetch_add(&clock_us, 1000 * HF_US_PER_MS);
    await_state(0, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(advance_by(ms - 1000 - 1), 0);
    await_state(1, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(advance_by(1), HF_EUNREACHABLE);
    assert_string_equal(err.text, "the server all.test:1 (127.0.0.1) did not answer in time");
}

static void only_silence_runs_the_deadline_out(void **)
{
    assert_ends_after(1000 + TIMEOUT_MS);
}

static void a_fixed_deadline_does_not_move(void **)
{
    plan.is_deadline_fixed = true;
    assert_ends_after(TIMEOUT_MS);
}

static void a_slow_lookup_is_passed_like_a_silent_address(void **)
{
    static const hf__host_port hosts[] = {HOST("gone.test"), HOST("slow.test"), HOST("all.test")};

    atomic_store(&resolver_hangs, true);
    use_hosts(hosts, 3);
    start_until(1, HF__DIAL_RESOLVING);
    assert_non_null(strstr(dial_at(0)->err.text, "cannot resolve the name of the server gone.test:1"));
    assert_int_equal(advance_by(STAGGER_MS), 0);
    await_state(2, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(dial_at(3)->state, HF__DIAL_QUEUED);
    answer(0, 'y');
    assert_int_equal(await_state(2, HF__DIAL_OPEN), 1);
}

static void the_turn_selects_the_first_address(void **)
{
    static const hf__host_port all = HOST("all.test");

    use_hosts(&all, 1);
    plan.turn = 2;
    close_port(2);
    start_until(1, HF__DIAL_SHAKING_HANDS);
    answer(0, 'y');
    assert_int_equal(await_state(1, HF__DIAL_OPEN), 1);
    assert_int_equal(dialer.winner->turn % SERVERS, 0);
}

/* Linux drops a SYN while the listener's backlog is full. */
static void a_lost_syn_gets_a_spare_socket(void **)
{
    int filler, stuck[2];

    assert_int_equal(listen(listeners[0], 0), 0);
    filler = hf__socket_connect(&addresses[0]);
    assert_int_equal(poll(&(struct pollfd){.fd = listeners[0], .events = POLLIN}, 1, PATIENCE_MS), 1);
    plan.count = 1;
    start_until(0, HF__DIAL_CONNECTING);
    assert_int_equal(advance_by(499), 0);
    assert_true(dial_at(0)->spare_fd < 0);
    assert_int_equal(pipe(stuck), 0);
    assert_true(dup2(stuck[0], dial_at(0)->stream->fd) >=
                0); /* never writable, as if TCP's own repeats were lost too */
    close(accept_client(0));
    assert_int_equal(advance_by(1), 0);
    await_state(0, HF__DIAL_SHAKING_HANDS);
    assert_int_equal(dialer.answered_us, 0);
    answer(0, 'y');
    assert_int_equal(await_state(0, HF__DIAL_OPEN), 1);
    close(filler);
    close(stuck[0]);
    close(stuck[1]);
}

static void a_full_backlog_of_a_unix_socket_is_waited_for(void **)
{
    char               folder[] = "/tmp/hf-dialer-XXXXXX";
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    int                filler = new_socket(AF_UNIX);

    assert_non_null(mkdtemp(folder));
    snprintf(local.sun_path, sizeof local.sun_path, "%s/socket", folder);
    close(listeners[0]);
    listeners[0] = new_socket(AF_UNIX);
    assert_int_equal(bind(listeners[0], (struct sockaddr *)&local, sizeof local), 0);
    assert_int_equal(listen(listeners[0], 0), 0);
    assert_int_equal(connect(filler, (struct sockaddr *)&local, sizeof local), 0);
    plan.addresses = nullptr;
    plan.path = local.sun_path;
    start_until(0, HF__DIAL_RESOLVED);
    close(accept_client(0));
    await_state(0, HF__DIAL_SHAKING_HANDS);
    answer(0, 'y');
    assert_int_equal(await_state(0, HF__DIAL_OPEN), 1);
    assert_string_equal(dialer.winner->stream->address, local.sun_path);
    close(filler);
    unlink(local.sun_path);
    rmdir(folder);
}

static void a_stop_ends_a_run(void **)
{
    int stop[2];

    assert_int_equal(pipe(stop), 0);
    assert_int_equal(write(stop[1], "", 1), 1);
    hf__dialer_start(&dialer, &plan);
    assert_int_equal(hf__dialer_run(&dialer, stop[0], &err), HF_EUNREACHABLE);
    assert_non_null(strstr(err.text, "closed"));
    close(stop[0]);
    close(stop[1]);
}

static void eight_addresses_begin_within_half_the_timeout(void **)
{
    for (size_t count = 1; count <= 8; count++)
        assert_true((int64_t)(count - 1) * hf__stagger_us(HF_US_PER_S, count) < HF_US_PER_S / 2);
    assert_int_equal(hf__stagger_us(HF_NEVER_US, 2), STAGGER_MS * HF_US_PER_MS);
}

#define CASE(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void)
{
    static const hf__clock  clock = {.now_us = read_clock, .wall_us = read_clock};
    const struct CMUnitTest tests[] = {
        CASE(a_silent_address_costs_the_stagger),
        CASE(a_slow_address_still_wins),
        CASE(a_failure_starts_the_next_at_once_and_a_refusal_is_reported),
        CASE(handshakes_may_have_to_take_turns),
        CASE(only_silence_runs_the_deadline_out),
        CASE(a_fixed_deadline_does_not_move),
        CASE(a_slow_lookup_is_passed_like_a_silent_address),
        CASE(the_turn_selects_the_first_address),
        CASE(a_lost_syn_gets_a_spare_socket),
        CASE(a_full_backlog_of_a_unix_socket_is_waited_for),
        CASE(a_stop_ends_a_run),
        CASE(eight_addresses_begin_within_half_the_timeout),
    };

    atomic_store(&clock_us, HF_US_PER_S);
    hf__clock_replace(&clock);
    return cmocka_run_group_tests_name("dialer", tests, nullptr, nullptr);
}
