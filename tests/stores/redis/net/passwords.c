/* SPDX-License-Identifier: MIT */
/*
 * Password rotation while locks are held. The server accepts only the new password and closes its connections, as it
 * does when a token expires. The client must read the password file again for each new connection.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "stores/redis/fixture.h"

#define FILE_NAME "password"
#define TOKEN_LEN 1500

/* Replaces the file atomically, as rotation tools do. */
static void write_password_file(const char *password)
{
    FILE *f = fopen(FILE_NAME ".new", "w");

    assert_non_null(f);
    fprintf(f, "%s\n", password);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(rename(FILE_NAME ".new", FILE_NAME), 0);
}

static void set_server_password(const char *password)
{
    redis_do(server, "ACL SETUSER locker on resetpass >%s ~* &* +@all", password);
}

static void kill_connections(void)
{
    redis_text(server, "CLIENT KILL USER locker");
}

static int open_by_file(hf_client **client, hf_error *err)
{
    char url[128];

    memset(err, 0, sizeof(*err));
    snprintf(url, sizeof(url), "redis://locker@127.0.0.1:%d?password-file=" FILE_NAME, redis_port(server));
    return hf_open(client, url, HF_CLIENT_OPTIONS(.watchdog_ms = 3000), err);
}

static void must_open_by_file(hf_client **client)
{
    hf_error err;
    int      status = open_by_file(client, &err);

    assert_status_err(HF_OK, status, &err);
}

/* The password changes three times while one client holds the lock and another waits for it. */
static void a_changed_password_in_the_file_loses_no_lock(void **state)
{
    char       token[TOKEN_LEN + 1];
    hf_client *a, *b;
    acquirer   waiter;

    (void)state;
    write_password_file("first");
    set_server_password("first");
    must_open_by_file(&a);
    must_open_by_file(&b);
    hf_lock *held = must_mutex(a, "rotation", HF_OPTIONS(0));
    hf_lock *wanted = must_mutex(b, "rotation", HF_OPTIONS(0));
    must_acquire(held, 1000);
    acquirer_start(&waiter, wanted, 20000, 0);
    for (int i = 0; i < 3; i++) {
        memset(token, 'a' + i, TOKEN_LEN);
        token[TOKEN_LEN] = '\0';
        redis_do(server, "ACL SETUSER locker >%s", token); /* both are valid while the file changes */
        write_password_file(token);
        set_server_password(token);
        kill_connections();
        must_be_renewed(held);
    }
    must_release(held);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    hf_free(held);
    hf_free(wanted);
    must_close(a);
    must_close(b);
}

/* The client keeps the last password that it could read. */
static void a_password_file_that_was_deleted_or_emptied_loses_no_lock(void **state)
{
    hf_client *client;

    (void)state;
    write_password_file("first");
    set_server_password("first");
    must_open_by_file(&client);
    hf_lock *held = must_mutex(client, "deleted", HF_OPTIONS(0));
    must_acquire(held, 1000);
    write_password_file("");
    kill_connections();
    must_be_renewed(held);
    unlink(FILE_NAME);
    kill_connections();
    must_be_renewed(held);
    must_release(held);
    hf_free(held);
    must_close(client);
}

static void a_refusal_points_out_stray_bytes_in_the_password_file(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    set_server_password("secret");
    write_password_file("secret ");
    assert_int_equal(open_by_file(&client, &err), HF_EREFUSED);
    if (strstr(err.text, "ends with a space") == NULL)
        fail_msg("%s", err.text);
    assert_null(strstr(err.text, "secret"));
}

static void a_password_file_may_have_a_byte_order_mark(void **state)
{
    hf_client *client;

    (void)state;
    set_server_password("secret");
    write_password_file("\xef\xbb\xbfsecret\r\n");
    must_open_by_file(&client);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(a_changed_password_in_the_file_loses_no_lock),
        fixture_test(a_password_file_that_was_deleted_or_emptied_loses_no_lock),
        fixture_test(a_refusal_points_out_stray_bytes_in_the_password_file),
        fixture_test(a_password_file_may_have_a_byte_order_mark),
    };

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
