/* SPDX-License-Identifier: MIT */
/* The subscription table: which commands it sends, when a channel is confirmed, and which waiters must retry. */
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
#include "stores/redis/pubsub/messages.h"
#include "stores/redis/pubsub/subscriptions.h"

#define OWN "holdfast_news:me"
#define LINGER_US (HF__LINGER_MS * HF_US_PER_MS)

static const hf__channel_spec nothing = {0};

static hf__channel_spec channel(const char *text, bool fair)
{
    return (hf__channel_spec){.text = text, .len = strlen(text), .fair = fair};
}

static hf_claim claim_of(const char *name)
{
    hf_claim claim = {.name = name, .name_len = strlen(name)};

    assert_true(hf__id_random(&claim.id));
    return claim;
}

static void init(hf__subscriptions *subs)
{
    assert_true(hf__subscriptions_init(subs, OWN, strlen(OWN)));
}

static hf__subscription *must_take(hf__subscriptions *subs, int64_t now_us, const char *text, bool subscribe)
{
    hf__subscription *sub = hf__subscriptions_next_command(subs, now_us, false);

    assert_non_null(sub);
    assert_string_equal(sub->text, text);
    assert_int_equal(sub->requested, subscribe);
    return sub;
}

static void confirm(hf__subscriptions *subs, const char *text)
{
    hf__subscription *sub = must_take(subs, 0, text, true);

    assert_true(hf__subscriptions_on_reply(subs, sub));
}

/* A waiter must retry exactly if the confirmation came after its attempt. */
static void an_attempt_before_the_confirmation_is_retried(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("a"), b = claim_of("b");
    int64_t           before, after;

    (void)state;
    init(&subs);
    before = subs.events;
    assert_false(hf__subscriptions_watch(&subs, &a, before, true, &nothing)); /* the confirmation will wake it */
    confirm(&subs, OWN);
    after = subs.events;
    assert_true(after > before);
    assert_true(hf__subscriptions_watch(&subs, &b, before, true, &nothing));
    assert_false(hf__subscriptions_watch(&subs, &b, after, true, &nothing));
    assert_false(hf__subscriptions_watch(&subs, &a, after, true, &nothing));
    assert_null(hf__subscriptions_next_command(&subs, 0, false));
    hf__subscriptions_finish(&subs);
}

static void one_subscription_for_many_waiters(void **state)
{
    hf__subscriptions subs;
    hf_claim          a[3] = {claim_of("s"), claim_of("s"), claim_of("s")};
    hf__channel_spec  spec = channel("redisson_sc:{s}", false);
    size_t            count;
    hf_id            *claims;

    (void)state;
    init(&subs);
    for (int i = 0; i < 3; i++)
        assert_false(hf__subscriptions_watch(&subs, &a[i], 0, true, &spec));
    confirm(&subs, OWN);
    assert_false(hf__subscriptions_all_confirmed(&subs));
    confirm(&subs, "redisson_sc:{s}");
    assert_true(hf__subscriptions_all_confirmed(&subs));
    assert_null(hf__subscriptions_next_command(&subs, 0, false));
    claims = hf__subscriptions_claims(&subs, hf__subscriptions_find(&subs, spec.text, spec.len), &count);
    assert_int_equal(count, 3);
    free(claims);
    claims = hf__subscriptions_claims(&subs, &subs.own, &count);
    assert_int_equal(count, 3);
    free(claims);
    hf__subscriptions_unwatch(&subs, &a[1].id, 0);
    hf__subscriptions_unwatch(&subs, &a[1].id, 0); /* allowed */
    claims = hf__subscriptions_claims(&subs, hf__subscriptions_find(&subs, spec.text, spec.len), &count);
    assert_int_equal(count, 2);
    assert_memory_equal(&claims[0], &a[0].id, sizeof(hf_id));
    assert_memory_equal(&claims[1], &a[2].id, sizeof(hf_id));
    free(claims);
    hf__subscriptions_finish(&subs);
}

static void two_names_can_share_a_channel(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s"), b = claim_of("{s}");
    hf__channel_spec  spec = channel("redisson_sc:{s}", false);

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &a, 0, true, &spec);
    assert_false(hf__subscriptions_find(&subs, spec.text, spec.len)->many_names);
    hf__subscriptions_watch(&subs, &b, 0, true, &spec);
    assert_true(hf__subscriptions_find(&subs, spec.text, spec.len)->many_names);
    hf__subscriptions_finish(&subs);
}

/* A subscription outlives its last waiter by HF__LINGER_MS. */
static void an_unused_subscription_lingers(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s"), b = claim_of("t");
    hf__channel_spec  spec = channel("ch:s", false);
    int64_t           then_us = 1000;
    hf__subscription *sub;

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &a, 0, true, &spec);
    hf__subscriptions_watch(&subs, &b, 0, true, &nothing);
    confirm(&subs, OWN);
    confirm(&subs, "ch:s");
    hf__subscriptions_unwatch(&subs, &a.id, then_us);
    assert_int_equal(hf__subscriptions_due_us(&subs), then_us + LINGER_US);
    assert_null(hf__subscriptions_next_command(&subs, then_us + LINGER_US - 1, false));
    assert_false(hf__subscriptions_watch(&subs, &a, subs.events, true, &spec)); /* still subscribed */
    assert_null(hf__subscriptions_next_command(&subs, then_us + LINGER_US, false));
    hf__subscriptions_unwatch(&subs, &a.id, then_us);
    sub = must_take(&subs, then_us + LINGER_US, "ch:s", false);
    assert_null(hf__subscriptions_next_command(&subs, then_us + LINGER_US, false));
    assert_false(hf__subscriptions_on_reply(&subs, sub));
    assert_null(hf__subscriptions_find(&subs, "ch:s", 4));
    assert_false(hf__subscriptions_idle(&subs, HF_NEVER_US)); /* b waits */
    hf__subscriptions_unwatch(&subs, &b.id, then_us);
    assert_false(hf__subscriptions_idle(&subs, then_us + LINGER_US - 1));
    assert_true(hf__subscriptions_idle(&subs, then_us + LINGER_US));
    assert_int_equal(hf__subscriptions_due_us(&subs), then_us + LINGER_US);
    hf__subscriptions_finish(&subs);
}

/* SUBSCRIBE, UNSUBSCRIBE and SUBSCRIBE are all in flight. Messages may be lost until the last reply. */
static void only_the_last_reply_confirms(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s"), b = claim_of("t");
    hf__channel_spec  spec = channel("ch:s", false);
    hf__subscription *sub;

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &b, 0, true, &nothing);
    confirm(&subs, OWN);
    hf__subscriptions_watch(&subs, &a, subs.events, true, &spec);
    sub = must_take(&subs, 0, "ch:s", true);
    hf__subscriptions_unwatch(&subs, &a.id, 0);
    must_take(&subs, LINGER_US, "ch:s", false);
    assert_false(hf__subscriptions_watch(&subs, &a, subs.events, true, &spec));
    must_take(&subs, LINGER_US, "ch:s", true);
    assert_false(hf__subscriptions_on_reply(&subs, sub));
    assert_false(hf__subscriptions_all_confirmed(&subs));
    assert_false(hf__subscriptions_on_reply(&subs, sub));
    assert_int_equal(sub->confirmed_at, 0);
    assert_true(hf__subscriptions_on_reply(&subs, sub));
    assert_true(hf__subscriptions_all_confirmed(&subs));
    hf__subscriptions_finish(&subs);
}

static void an_unsent_subscription_needs_no_unsubscribe(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s");
    hf__channel_spec  spec = channel("ch:s", false);

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &a, 0, true, &spec);
    hf__subscriptions_unwatch(&subs, &a.id, 5);
    assert_null(hf__subscriptions_find(&subs, "ch:s", 4));
    assert_null(hf__subscriptions_next_command(&subs, HF_NEVER_US, false));
    hf__subscriptions_finish(&subs);
}

static void channels_are_resubscribed_after_a_lost_connection(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s"), b = claim_of("t");
    hf__channel_spec  s = channel("ch:s", false), t = channel("ch:t", false);
    int64_t           seen;

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &a, 0, true, &s);
    hf__subscriptions_watch(&subs, &b, 0, true, &t);
    confirm(&subs, OWN);
    confirm(&subs, "ch:s");
    must_take(&subs, 0, "ch:t", true); /* its reply is lost with the connection */
    hf__subscriptions_unwatch(&subs, &b.id, 0);
    seen = subs.events;
    hf__subscriptions_lost(&subs);
    assert_null(hf__subscriptions_find(&subs, "ch:t", 4));
    assert_false(hf__subscriptions_all_confirmed(&subs));
    assert_false(hf__subscriptions_watch(&subs, &a, seen, true, &s));
    confirm(&subs, OWN);
    confirm(&subs, "ch:s");
    assert_null(hf__subscriptions_next_command(&subs, 0, false));
    assert_true(hf__subscriptions_watch(&subs, &a, seen, true, &s)); /* the attempt preceded the subscription */
    assert_false(hf__subscriptions_watch(&subs, &a, subs.events, true, &s));
    hf__subscriptions_finish(&subs);
}

static void a_denied_channel_waits_for_an_explicit_retry(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s"), b = claim_of("s");
    hf__channel_spec  spec = channel("ch:s", false);
    int64_t           seen;

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &a, 0, true, &spec);
    confirm(&subs, OWN);
    seen = subs.events;
    hf__subscriptions_denied(&subs, must_take(&subs, 0, "ch:s", true));
    hf__subscriptions_unavailable(&subs);
    assert_true(hf__subscriptions_watch(&subs, &b, seen, true, &spec)); /* its attempt preceded the outage */
    assert_false(hf__subscriptions_watch(&subs, &b, subs.events, true, &spec));
    assert_null(hf__subscriptions_next_command(&subs, 0, false));
    assert_false(hf__subscriptions_all_confirmed(&subs));
    hf__subscriptions_retry(&subs);
    assert_null(hf__subscriptions_next_command(&subs, 0, true)); /* SUBSCRIBE is suppressed */
    confirm(&subs, "ch:s");
    assert_true(hf__subscriptions_all_confirmed(&subs));
    hf__subscriptions_finish(&subs);
}

static void a_waiter_can_change_its_channel(void **state)
{
    hf__subscriptions subs;
    hf_claim          a = claim_of("s");
    hf__channel_spec  shared = channel("ch:s", false), fair = channel("ch:s:me", true);
    int64_t           now_us = hf__now_us();

    (void)state;
    init(&subs);
    hf__subscriptions_watch(&subs, &a, 0, true, &shared);
    confirm(&subs, OWN);
    confirm(&subs, "ch:s");
    assert_false(hf__subscriptions_watch(&subs, &a, subs.events, false, &fair));
    assert_int_equal(subs.async_watchers, 1);
    confirm(&subs, "ch:s:me");
    assert_true(hf__subscriptions_find(&subs, fair.text, fair.len)->fair);
    must_take(&subs, now_us + 10 * LINGER_US, "ch:s", false);
    assert_false(hf__subscriptions_watch(&subs, &a, subs.events, true, &nothing));
    assert_int_equal(subs.async_watchers, 0);
    must_take(&subs, now_us + 10 * LINGER_US, "ch:s:me", false);
    hf__subscriptions_finish(&subs);
}

/* Random operations, checked against a model of the server's subscriptions. */
enum { NAMES = 8, CLAIMS = 40, STEPS = 200000 };

typedef struct model {
    hf__subscriptions subs;
    hf__pending_queue queue;
    hf_claim          claims[CLAIMS];
    bool              subscribed[NAMES]; /* at the server */
    char              names[NAMES][16];
    int64_t           now_us;
    unsigned          seed;
} model;

static void model_lose(model *m)
{
    hf__subscriptions_lost(&m->subs);
    hf__pending_queue_clear(&m->queue);
    memset(m->subscribed, 0, sizeof m->subscribed);
}

static void model_send(model *m)
{
    hf__subscription *sub;

    while (hf__pending_queue_reserve(&m->queue) &&
           (sub = hf__subscriptions_next_command(&m->subs, m->now_us, false)) != NULL)
        hf__pending_queue_add(&m->queue,
                              &(hf__pending_subscribe){.sub = sub, .subscribe = sub->requested, .sent_us = m->now_us});
}

static void model_reply(model *m)
{
    hf__pending_subscribe pending;

    if (!hf__pending_queue_take(&m->queue, &pending))
        return;
    if (pending.sub != &m->subs.own)
        m->subscribed[atoi(pending.sub->text + 3)] = pending.subscribe;
    hf__subscriptions_on_reply(&m->subs, pending.sub);
}

static void model_step(model *m)
{
    int              at = rand_r(&m->seed) % CLAIMS;
    hf__channel_spec spec = channel(m->names[at % NAMES], false);

    m->now_us += rand_r(&m->seed) % 200000;
    switch (rand_r(&m->seed) % 4) {
    case 0:
        hf__subscriptions_watch(&m->subs, &m->claims[at], m->subs.events, at % 2 == 0, &spec);
        break;
    case 1:
        hf__subscriptions_unwatch(&m->subs, &m->claims[at].id, m->now_us);
        break;
    case 2:
        model_send(m);
        break;
    default:
        if (rand_r(&m->seed) % 500 == 0)
            model_lose(m);
        else
            model_reply(m);
    }
}

static void random_steps_agree_with_a_model_of_the_server(void **state)
{
    static model m;
    unsigned     confirmed = 0;

    (void)state;
    init(&m.subs);
    m.now_us = hf__now_us();
    m.seed = 12345;
    for (int i = 0; i < NAMES; i++)
        snprintf(m.names[i], sizeof m.names[i], "ch:%d", i);
    for (int i = 0; i < CLAIMS; i++)
        m.claims[i] = claim_of(m.names[i % NAMES]);
    for (int step = 0; step < STEPS; step++) {
        model_step(&m);
        for (hf__subscription *e = m.subs.channels; e != NULL; e = e->hh.next) {
            confirmed += e->confirmed_at != 0;
            assert_true(e->confirmed_at == 0 || m.subscribed[atoi(e->text + 3)]);
        }
    }
    assert_true(confirmed > STEPS / 10);
    for (int i = 0; i < CLAIMS; i++)
        hf__subscriptions_unwatch(&m.subs, &m.claims[i].id, m.now_us);
    m.now_us += 2 * LINGER_US;
    model_send(&m);
    while (m.queue.count > 0)
        model_reply(&m);
    assert_null(m.subs.channels);
    assert_null(m.subs.watchers);
    assert_int_equal(m.subs.async_watchers + m.subs.in_flight + m.subs.own.watcher_count, 0);
    for (int i = 0; i < NAMES; i++)
        assert_false(m.subscribed[i]);
    hf__pending_queue_finish(&m.queue);
    hf__subscriptions_finish(&m.subs);
}

static void pending_commands_keep_their_order(void **state)
{
    hf__pending_queue     queue = {0};
    hf__subscription      subs[100];
    hf__pending_subscribe pending;

    (void)state;
    assert_null(hf__pending_queue_oldest(&queue));
    for (int i = 0, taken = 0; i < 100; i++) {
        assert_true(hf__pending_queue_reserve(&queue));
        hf__pending_queue_add(&queue, &(hf__pending_subscribe){.sub = &subs[i], .subscribe = true, .sent_us = i});
        if (i % 3 == 0) {
            assert_true(hf__pending_queue_take(&queue, &pending));
            assert_ptr_equal(pending.sub, &subs[taken++]);
        }
    }
    for (int i = 34; i < 100; i++) {
        assert_true(hf__pending_queue_take(&queue, &pending));
        assert_ptr_equal(pending.sub, &subs[i]);
    }
    assert_false(hf__pending_queue_take(&queue, &pending));
    hf__pending_queue_finish(&queue);
}

static hf__message message_of(const char *text)
{
    static redisReply *reply;
    redisReader       *reader = redisReaderCreate();
    void              *got = NULL;

    freeReplyObject(reply);
    redisReaderFeed(reader, text, strlen(text));
    assert_int_equal(redisReaderGetReply(reader, &got), REDIS_OK);
    redisReaderFree(reader);
    reply = got;
    assert_non_null(reply);
    return hf__message_read(reply);
}

static void replies_are_classified(void **state)
{
    hf__subscription      sub = {.text = (char *)"ch", .len = 2};
    hf__pending_subscribe subscribe = {.sub = &sub, .subscribe = true}, unsubscribe = {.sub = &sub}, ping = {0};
    hf__message           message;

    (void)state;
    message = message_of("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n$1\r\n0\r\n");
    assert_int_equal(message.type, HF__MESSAGE_PUBLISHED);
    assert_memory_equal(message.text, "0", 1);
    message = message_of("*3\r\n$9\r\nsubscribe\r\n$2\r\nch\r\n:1\r\n");
    assert_int_equal(message.type, HF__MESSAGE_ACK);
    assert_true(hf__message_matches(&message, &subscribe));
    assert_false(hf__message_matches(&message, &unsubscribe));
    assert_false(hf__message_matches(&message, &ping));
    message = message_of("*3\r\n$11\r\nunsubscribe\r\n$2\r\nch\r\n:0\r\n");
    assert_true(hf__message_matches(&message, &unsubscribe));
    assert_false(hf__message_matches(&message, &subscribe));
    message = message_of("*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    assert_true(hf__message_matches(&message, &ping));
    assert_false(hf__message_matches(&message, &subscribe));
    message = message_of("+PONG\r\n");
    assert_true(hf__message_matches(&message, &ping));
    assert_int_equal(message_of("-NOPERM no\r\n").type, HF__MESSAGE_ERROR);
    assert_int_equal(message_of("*3\r\n$7\r\nmessage\r\n$2\r\nch\r\n:0\r\n").type, HF__MESSAGE_INVALID);
    assert_int_equal(message_of("*1\r\n$7\r\nmessage\r\n").type, HF__MESSAGE_INVALID);
    assert_int_equal(message_of("*-1\r\n").type, HF__MESSAGE_INVALID);
    assert_int_equal(message_of("*0\r\n").type, HF__MESSAGE_INVALID);
    assert_int_equal(message_of(":1\r\n").type, HF__MESSAGE_INVALID);
    assert_int_equal(message_of("$-1\r\n").type, HF__MESSAGE_INVALID);
    message_of("+OK\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_attempt_before_the_confirmation_is_retried),
        cmocka_unit_test(one_subscription_for_many_waiters),
        cmocka_unit_test(two_names_can_share_a_channel),
        cmocka_unit_test(an_unused_subscription_lingers),
        cmocka_unit_test(only_the_last_reply_confirms),
        cmocka_unit_test(an_unsent_subscription_needs_no_unsubscribe),
        cmocka_unit_test(channels_are_resubscribed_after_a_lost_connection),
        cmocka_unit_test(a_denied_channel_waits_for_an_explicit_retry),
        cmocka_unit_test(a_waiter_can_change_its_channel),
        cmocka_unit_test(random_steps_agree_with_a_model_of_the_server),
        cmocka_unit_test(pending_commands_keep_their_order),
        cmocka_unit_test(replies_are_classified),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
