/* SPDX-License-Identifier: MIT */
/* TLS, client certificates, passwords, auth tokens and permissions. */
#include <stdio.h>
#include <stdlib.h>

#include "fixture.h"
#include "lib/certs.h"
#include "lib/server.h"

static etcd_server plain, secure;

/* The URL parameters for a CA and a client certificate. */
static const char *tls_query(const char *ca, const char *client)
{
    static char query[7000];

    snprintf(query, sizeof query, "ca=%s.pem&cert=%s.pem&key=%s.key", certs_path(ca), certs_path(client),
             certs_path(client));
    return query;
}

static void hand_over(hf_lock *holder, hf_client *to)
{
    acquirer waiter;

    start_waiter(&waiter, to, hf_name(holder), 1);
    must_release(holder);
    assert_enters(&waiter);
}

static void the_chain_and_the_host_are_checked(void **state)
{
    (void)state;
    assert_open_fails(HF_EREFUSED, "not trusted", "etcds://%s?%s", secure.address, tls_query("other", "client"));
    setenv("SSL_CERT_FILE", certs_path("other.pem"), 1); /* the system's bundle is slow to load */
    assert_open_fails(HF_EREFUSED, "not trusted", "etcds://%s", secure.address);
    assert_open_fails(HF_EUNREACHABLE, "not trusted", "etcds://%s,127.0.0.1:%d", secure.address, server_port());
    assert_open_fails(HF_EREFUSED, "mismatch", "etcds://%s?tls-name=elsewhere.example&%s", secure.address,
                      tls_query("ca", "client"));
    assert_open_fails(HF_EUNREACHABLE, "etcds://", "etcd://%s", secure.address);
    assert_open_fails(HF_EINVALID, "requires TLS", "etcd://%s?ca=", plain.address);
    assert_open_fails(ANY_FAILURE, "TLS", "etcds://%s?%s", plain.address, tls_query("ca", "client"));
}

static void a_client_certificate_names_the_user(void **state)
{
    static char result[HF_RESULT_MAX];
    char        options[7000];
    hf_lock    *once;

    (void)state;
    snprintf(options, sizeof options, "--cacert='%s' --cert='%s' --key='%s'", certs_path("ca.pem"),
             certs_path("client.pem"), certs_path("client.key"));
    assert_true(etcd_enable_auth(&secure, options, "strict", "locks/"));
    assert_open_fails(ANY_FAILURE, "cert=", "etcds://%s?ca=%s", secure.address, certs_path("ca.pem"));
    assert_open_fails(ANY_FAILURE, "cert=", "etcds://%s?%s", secure.address, tls_query("ca", "stranger"));

    hf_client *client =
        open_url(WAIT_MS, "etcds://localhost:%d/locks" QUIET "&%s", secure.port, tls_query("ca", "client"));
    hand_over(held_mutex(client, "job"), client);
    assert_status(HF_OK, hf_once(&once, client, "a reply of several TLS records", FOR_A_DAY(), NULL, NULL));
    must_acquire(owned(once), HF_NOWAIT);
    assert_status(HF_OK, hf_complete(once, result, sizeof result, NULL));
    assert_status(HF_DONE, hf_acquire(once, HF_NOWAIT, NULL, NULL));
    assert_int_equal(hf_result(once, NULL, 0), sizeof result);
    WAIT_UNTIL(strstr(findings_of(client), "clock:") == NULL);
}

static void require_passwords(void)
{
    static bool enabled;

    assert_true(enabled || etcd_enable_auth(&plain, "", "locker", "locks/"));
    enabled = true;
}

static void a_lock_survives_the_start_of_authentication(void **state)
{
    hf_client *client = open_url(WAIT_MS, "etcd://locker:secret@%s/locks" QUIET, plain.address);
    hf_lock   *lock = held_mutex(client, "early");

    (void)state;
    require_passwords();
    hand_over(lock, client);
}

static void refusals_say_what_is_missing(void **state)
{
    hf_error err;

    (void)state;
    require_passwords();
    assert_open_fails(HF_EREFUSED, "give a user", "etcd://%s/locks", plain.address);
    assert_open_fails(HF_EREFUSED, "check the user", "etcd://locker:wrong@%s/locks", plain.address);
    hf_client *client = open_url(WAIT_MS, "etcd://locker:secret@%s/elsewhere", plain.address);
    assert_status(HF_EREFUSED, hf_acquire(mutex_of(client, "job"), WAIT_MS, NULL, &err));
    assert_contains(err.text, "readwrite");
    assert_contains(findings_of(client), "danger session");
    assert_null(strstr(findings_of(open_url(WAIT_MS, "etcd://locker:secret@%s/locks", plain.address)), "danger"));
}

/* The first hand-over opens the watch stream, which keeps its token. */
static void an_expired_token_loses_nothing(void **state)
{
    (void)state;
    require_passwords();
    hf_client *client = open_url(WAIT_MS, "etcd://locker:secret@%s/locks" QUIET, plain.address);
    hf_lock   *lock = held_mutex(client, "idle");
    hand_over(held_mutex(client, "first"), client);
    long logins = etcd_requests(&plain, "Authenticate");
    WAIT_UNTIL((sleep_ms(3200), hf_renew(lock, 0, NULL) == HF_OK && etcd_requests(&plain, "Authenticate") > logins));
    hand_over(lock, client);
}

static void permit(const char *access, const char *prefix)
{
    WAIT_UNTIL(etcdctl(&plain, "--user=root:root role grant-permission --prefix locks %s %s", access, prefix) != NULL);
}

/* The server still accepts the holder's keepalives. */
static void a_session_whose_reads_are_refused_expires(void **state)
{
    (void)state;
    require_passwords();
    permit("readwrite", "denied/");
    hf_lock *lock = held_mutex(open_url(WAIT_MS, "etcd://locker:secret@%s/denied?session=3s", plain.address), "job");
    permit("write", "denied/");
    held_mutex(open_url(WAIT_MS, "etcd://root:root@%s/denied?session=9s", plain.address), "job");
    assert_int_equal(hf_left(lock), 0);
}

static void a_password_file_is_read_for_each_login(void **state)
{
    (void)state;
    require_passwords();
    assert_true(server_write_file(plain.folder, "password", "secret\n"));
    hf_lock *lock = held_mutex(
        open_url(WAIT_MS, "etcd://locker@%s/locks" QUIET "&password-file=%s/password", plain.address, plain.folder),
        "rotated");
    WAIT_UNTIL(etcd_set_password(&plain, "locker", "changed")); /* etcdctl's own token may expire */
    assert_status(HF_EREFUSED, hf_renew(lock, 0, NULL));
    assert_true(server_write_file(plain.folder, "password", "changed\n"));
    must_release(lock);
}

static void once_needs_the_right_to_write_marks(void **state)
{
    hf_lock *once;

    (void)state;
    require_passwords();
    permit("read", "narrow/");
    permit("readwrite", "narrow/job/");
    permit("readwrite", "narrow/_holdfast/clients/");
    hf_client *client = open_url(WAIT_MS, "etcd://locker:secret@%s/narrow", plain.address);
    assert_status(HF_OK, hf_once(&once, client, "job", FOR_A_DAY(), NULL, NULL));
    assert_status(HF_EREFUSED, hf_acquire(owned(once), WAIT_MS, NULL, NULL));
    held_mutex(client, "job");
}

static void a_slow_login_is_sent_once(void **state)
{
    proxy *slow = proxy_start(plain.address);
    int    logins = proxy_add(slow, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "secret"});

    require_passwords();
    hf_lock *lock = mutex_of(open_url(1500, "etcd://locker:secret@127.0.0.1:%d/locks", proxy_port(slow)), "slow");
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_true(proxy_await(slow, logins, 1, WAIT_MS));
    assert_int_equal(proxy_hits(slow, logins), 1);
    proxy_clear(slow);
    proxy_release(slow);
    must_acquire(lock, WAIT_MS);
    close_all(state);
    proxy_end(slow);
}

static bool start_servers(void)
{
    char settings[7000];

    if (!etcd_start(&plain, ".", &(etcd_setup){.settings = "auth-token-ttl: 2\n"}))
        return false;
    certs_create(plain.folder);
    snprintf(
        settings, sizeof settings,
        "client-transport-security: {client-cert-auth: true, trusted-ca-file: '%s', cert-file: '%s', key-file: '%s'}\n",
        certs_path("ca.pem"), certs_path("good.pem"), certs_path("good.key"));
    return etcd_start(&secure, ".", &(etcd_setup){.settings = settings, .tls = true});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(the_chain_and_the_host_are_checked),
        CASE(a_client_certificate_names_the_user),
        CASE(a_lock_survives_the_start_of_authentication),
        CASE(refusals_say_what_is_missing),
        CASE(an_expired_token_loses_nothing),
        CASE(a_session_whose_reads_are_refused_expires),
        CASE(once_needs_the_right_to_write_marks),
        CASE(a_slow_login_is_sent_once),
        CASE(a_password_file_is_read_for_each_login),
    };
    int failed = start_servers() ? cmocka_run_group_tests(tests, NULL, NULL) : 2;

    etcd_end(&secure);
    etcd_end(&plain);
    return failed;
}
