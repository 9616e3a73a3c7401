/* SPDX-License-Identifier: MIT */
/* hf_complete(), hf_detach() and hf_attach() beside failures, renewals and older stores. */
#include <string.h>

#include "api/open.h"
#include "hooked_store.h"

#define LEASE_MS 30000
#define TOKEN_MS 600000

static char     token[HF_TOKEN_SIZE];
static hf_lock *lock;
static int      losses;

static void count_loss(hf_lock *lost, void *arg)
{
    (void)lost;
    (void)arg;
    losses++;
}

static int detach_with(void (*hook)(hf_request *))
{
    int status;

    losses = 0;
    lock = must_mutex(hooked.client, "n", HF_OPTIONS(.owner = HF_OWNER_HANDLE, .lost = count_loss));
    must_acquire(lock, HF_NOWAIT);
    hooked.hook = hook;
    status = hf_detach(lock, TOKEN_MS, token, NULL);
    hooked.hook = hooked_execute;
    return status;
}

static void disk_is_full(hf_request *request)
{
    request->status = HF_EEXHAUSTED;
}

static void lose_reply(hf_request *request)
{
    hooked_execute(request);
    request->status = HF_EUNREACHABLE;
}

static void check_note(hf_request *request)
{
    assert_string_equal(request->claim->note, "kept");
    hooked_execute(request);
}

static void a_pending_complete_outlives_its_handle(void **state)
{
    (void)state;
    const hf_once_options *once = HF_ONCE_OPTIONS(.request = "r", .keep_ms = 5000);
    char                   result[] = "result";
    hf_error               err;

    assert_status(
        HF_OK, hf_once(&lock, hooked.client, "n", once != NULL ? once : FOR_A_DAY(), HF_OPTIONS(.note = "kept"), NULL));
    must_acquire(lock, HF_NOWAIT);
    hooked.hook = disk_is_full;
    assert_status(HF_EUNREACHABLE, hf_complete(lock, result, sizeof result, NULL));
    hf_free(lock);
    memset(result, 0, sizeof result);
    assert_status(
        HF_OK, hf_once(&lock, hooked.other, "n", once != NULL ? once : FOR_A_DAY(), HF_OPTIONS(.note = "next"), NULL));
    hooked.hook = check_note;
    hooked_pass(50);
    assert_status(HF_DONE, hf_acquire(lock, HF_NOWAIT, NULL, &err));
    assert_int_equal(err.holder.left_ms, 5000);
    assert_int_equal(hf_result(lock, result, sizeof result), sizeof result);
    assert_string_equal(result, "result");
    hf_free(lock);
}

static void no_client_renews_a_token(void **state)
{
    (void)state;
    assert_status(HF_OK, detach_with(hooked_execute));
    hf_free(lock);
    hooked_pass(1000);
    assert_status(HF_OK, hf_attach(&lock, hooked.client, token, NULL, NULL));
    hooked_pass(TOKEN_MS - 1001);
    assert_int_equal(hf_left(lock), 1);
    must_hold(hooked.other, "n", 1, 0);
    hooked_pass(1);
    must_hold(hooked.other, "n", 0, 0);
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
}

static void after_a_failed_detach_the_grant_is_renewed_and_released(void **state)
{
    (void)state;
    assert_status(HF_EUNREACHABLE, detach_with(lose_reply));
    hooked_pass(2 * TOKEN_MS);
    must_release(lock);
    must_hold(hooked.other, "n", 0, 0);
    hf_free(lock);
}

static int64_t reply_ms;

/* The reply to a detach takes reply_ms. Renewals meanwhile do not find the claim. */
static void detach_slowly(hf_request *request)
{
    hooked_execute(request);
    if (request->verb == HF_VERB_DETACH)
        hooked_pass(reply_ms);
    else
        request->renew.renewals[0].answer = HF_RENEWAL_GONE;
}

static void a_renewal_beside_a_detach_reports_no_loss(void **state)
{
    (void)state;
    reply_ms = LEASE_MS / 2;
    assert_status(HF_OK, detach_with(detach_slowly));
    hooked_pass(2 * TOKEN_MS);
    assert_int_equal(losses, 0);
    hf_free(lock);
}

static void a_grant_that_ends_during_a_detach_gets_no_token(void **state)
{
    (void)state;
    reply_ms = LEASE_MS;
    assert_status(HF_LOST, detach_with(detach_slowly));
    assert_int_equal(losses, 1);
    hf_free(lock);
    must_hold(hooked.other, "n", 0, 0);
}

static void release_meanwhile(hf_request *request)
{
    hooked_execute(request);
    if (request->verb == HF_VERB_DETACH)
        must_release(lock);
}

static void a_grant_that_is_released_during_a_detach_gets_no_token(void **state)
{
    (void)state;
    assert_status(HF_NOT_OWNER, detach_with(release_meanwhile));
    must_hold(hooked.other, "n", 0, 0);
    hf_free(lock);
}

static void a_detach_needs_the_downgrade_to_be_confirmed(void **state)
{
    (void)state;
    hf_lock *writer = must_writer(hooked.client, "n", NULL), *reader = must_reader(hooked.client, "n", NULL);

    must_acquire(writer, HF_NOWAIT);
    must_acquire(reader, HF_NOWAIT);
    hooked.hook = lose_reply;
    hf_free(writer);
    hooked.hook = hooked_execute;
    assert_status(HF_EUNREACHABLE, hf_detach(reader, 0, token, NULL));
    hooked_pass(50);
    assert_status(HF_OK, hf_detach(reader, 0, token, NULL));
    hf_free(reader);
}

static void a_memory_store_keeps_a_token_without_clients(void **state)
{
    (void)state;
    hf_client *client;

    assert_status(HF_OK, hf__client_open(&client, "memory:alone", NULL, true, NULL));
    lock = must_mutex(client, "n", NULL);
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_detach(lock, 0, token, NULL));
    hf_free(lock);
    must_close(client);
    assert_status(HF_LOST, hf_attach(&lock, hooked.other, token, NULL, NULL));
    assert_status(HF_OK, hf__client_open(&client, "memory:alone", NULL, true, NULL));
    must_hold(client, "n", 1, 0);
    must_close(client);
}

static void act_as_a_store_without_marks(hf_request *request)
{
    assert_in_range(request->verb, HF_VERB_ATTEMPT, HF_VERB_CHECK);
    hooked_execute(request);
}

static bool no_mark_expected(const hf_mark *mark, void *arg)
{
    (void)arg;
    assert_null(mark);
    return false;
}

static void a_store_gets_no_request_that_it_cannot_serve(void **state)
{
    (void)state;
    assert_status(HF_OK, detach_with(hooked_execute));
    hf_free(lock);
    hooked_reopen_without(HF_CAP_ONCE | HF_CAP_DETACH);
    hooked.hook = act_as_a_store_without_marks;
    assert_status(HF_EUNSUPPORTED, hf_attach(&lock, hooked.client, token, NULL, NULL));
    assert_status(HF_EUNSUPPORTED, hf_once(&lock, hooked.client, "m", FOR_A_DAY(), NULL, NULL));
    lock = must_mutex(hooked.client, "m", NULL);
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_EUNSUPPORTED, hf_detach(lock, 0, token, NULL));
    assert_status(HF_OK, hf_list_marks(hooked.client, NULL, no_mark_expected, NULL, NULL));
    must_release(lock);
    hf_free(lock);
}

static int attempts_answered;

static void lose_later_replies(hf_request *request)
{
    if (request->verb == HF_VERB_ATTEMPT && attempts_answered-- > 0)
        hooked_execute(request);
    else
        lose_reply(request);
}

static void lose_reply_and_link(hf_request *request)
{
    lose_reply(request);
    hooked.hook = disk_is_full;
}

static void assert_try_is_left_after(void (*hook)(hf_request *), const char *name)
{
    assert_status(HF_OK, hf_once(&lock, hooked.client, name, FOR_A_DAY(.tries = 1), NULL, NULL));
    hooked.hook = hook;
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    hooked_pass(2 * LEASE_MS);
    hooked.hook = hooked_execute;
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    assert_status(HF_GAVE_UP, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    hf_free(lock);
}

static void a_grant_that_the_caller_never_had_uses_no_try(void **state)
{
    (void)state;
    assert_try_is_left_after(lose_reply_and_link, "no release arrives");
    attempts_answered = 1;
    assert_try_is_left_after(lose_later_replies, "the count has no reply");
}

static void a_failed_try_is_kept_from_its_failure(void **state)
{
    (void)state;
    assert_status(HF_OK, hf_once(&lock, hooked.client, "n", HF_ONCE_OPTIONS(.tries = 1, .keep_ms = 2000), NULL, NULL));
    for (int64_t work_ms = 0; work_ms <= 3 * LEASE_MS; work_ms += LEASE_MS) {
        must_acquire(lock, HF_NOWAIT);
        hooked_pass(work_ms);
        must_release(lock);
        hooked_pass(1999);
        assert_status(HF_GAVE_UP, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
        hooked_pass(1);
    }
    hf_free(lock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        HOOKED_TEST(a_pending_complete_outlives_its_handle),
        HOOKED_TEST(a_grant_that_the_caller_never_had_uses_no_try),
        HOOKED_TEST(a_failed_try_is_kept_from_its_failure),
        HOOKED_TEST(no_client_renews_a_token),
        HOOKED_TEST(after_a_failed_detach_the_grant_is_renewed_and_released),
        HOOKED_TEST(a_renewal_beside_a_detach_reports_no_loss),
        HOOKED_TEST(a_grant_that_ends_during_a_detach_gets_no_token),
        HOOKED_TEST(a_grant_that_is_released_during_a_detach_gets_no_token),
        HOOKED_TEST(a_detach_needs_the_downgrade_to_be_confirmed),
        HOOKED_TEST(a_memory_store_keeps_a_token_without_clients),
        HOOKED_TEST(a_store_gets_no_request_that_it_cannot_serve),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
