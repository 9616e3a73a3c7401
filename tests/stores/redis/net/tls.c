/* SPDX-License-Identifier: MIT */
/*
 * TLS connections to Redis. A valid certificate is accepted, and locks work over the connection. An expired,
 * untrusted or mismatched certificate is rejected with the reason. The client never falls back to plain text.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "lib/certs.h"
#include "stores/redis/fixture.h"

static int create_certificates(void **state)
{
    char here[1024];

    (void)state;
    if (!getcwd(here, sizeof(here)))
        return -1;
    certs_create(here);
    return 0;
}

static int remove_certificates(void **state)
{
    (void)state;
    certs_remove();
    return 0;
}

/* Starts a server with this certificate. If auth_clients is "yes", it requires client certificates. */
static redis_server *tls_server(const char *cert, const char *auth_clients)
{
    char        key[64], pem[64];
    const char *args[16] = {NULL};
    int         n = 0;

    snprintf(pem, sizeof(pem), "%s.pem", cert);
    snprintf(key, sizeof(key), "%s.key", cert);
    args[n++] = "--tls-cert-file";
    args[n++] = certs_path(pem);
    args[n++] = "--tls-key-file";
    args[n++] = certs_path(key);
    args[n++] = "--tls-ca-cert-file";
    args[n++] = certs_path("ca.pem");
    args[n++] = "--tls-auth-clients";
    args[n++] = auth_clients;
    args[n] = NULL;
    return redis_start(&(redis_setup){.tls = true, .args = args});
}

static const char *tls_url(const redis_server *s, const char *options)
{
    static char url[16384];

    snprintf(url, sizeof(url), "rediss://127.0.0.1:%d?ca=%s%s", redis_tls_port(s), certs_path("ca.pem"), options);
    return url;
}

static int try_open(hf_client **client, const char *url, hf_error *err)
{
    memset(err, 0, sizeof(*err));
    return hf_open(client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 2000), err);
}

static void must_be_refused(const char *url, int expected, const char *word)
{
    hf_client *client;
    hf_error   err;
    int64_t    from = now_ms();
    int        status = try_open(&client, url, &err);

    if (status == HF_OK)
        hf_close(client, 0);
    assert_status_err(expected, status, &err);
    assert_true(now_ms() - from < 5000);
    if (strcasestr(err.text, word) == NULL)
        fail_msg("'%s' does not say '%s'", err.text, word);
}

static void must_work(const char *url)
{
    hf_client *a, *b;
    hf_error   err;
    acquirer   w;

    assert_status_err(HF_OK, try_open(&a, url, &err), &err);
    assert_status_err(HF_OK, try_open(&b, url, &err), &err);
    hf_lock *holder = must_mutex(a, "tls", NULL), *waiter = must_mutex(b, "tls", NULL);
    for (int i = 0; i < 20; i++) {
        must_acquire(holder, 2000);
        assert_status(HF_BUSY, hf_acquire(waiter, HF_NOWAIT, NULL, NULL));
        acquirer_start(&w, waiter, 20000, 0);
        must_wait_for_waiters(b, "tls", 1);
        int64_t from = now_us();
        must_release(holder);
        acquirer_join(&w);
        assert_status_err(HF_OK, w.status, &w.err);
        assert_true(w.entered_us - from < SOON_US);
    }
    hf_free(holder);
    hf_free(waiter);
    must_close(a);
    must_close(b);
}

static void a_valid_certificate_is_accepted(void **state)
{
    redis_server *s = tls_server("good", "no");
    char          url[256];

    (void)state;
    must_work(tls_url(s, ""));
    snprintf(url, sizeof(url), "rediss://localhost:%d?ca=", redis_tls_port(s));
    char all[4096];
    snprintf(all, sizeof(all), "%s%s", url, certs_path("ca.pem"));
    must_work(all);
    redis_end(s);
}

static void an_expired_certificate_is_rejected(void **state)
{
    redis_server *s = tls_server("expired", "no");

    (void)state;
    must_be_refused(tls_url(s, ""), HF_EREFUSED, "expired");
    redis_end(s);
}

static void a_certificate_from_an_unknown_ca_is_rejected(void **state)
{
    redis_server *s = tls_server("foreign", "no");
    char          url[256];

    (void)state;
    must_be_refused(tls_url(s, ""), HF_EREFUSED, "certificate");
    /* The system's trust store rejects it too. */
    snprintf(url, sizeof(url), "rediss://127.0.0.1:%d", redis_tls_port(s));
    must_be_refused(url, HF_EREFUSED, "certificate");
    redis_end(s);
}

static void a_certificate_for_another_host_is_rejected(void **state)
{
    redis_server *s = tls_server("wronghost", "no");

    (void)state;
    must_be_refused(tls_url(s, ""), HF_EREFUSED, "127.0.0.1");
    must_be_refused(tls_url(s, "&tls-name=nowhere.example"), HF_EREFUSED, "nowhere.example");
    must_work(tls_url(s, "&tls-name=elsewhere.example")); /* tls-name overrides the expected host name */
    redis_end(s);
}

static void client_certificates_are_presented(void **state)
{
    redis_server *s = tls_server("good", "yes");
    char          query[8192];

    (void)state;
    must_be_refused(tls_url(s, ""), HF_EREFUSED, "certificate");
    snprintf(query, sizeof(query), "&cert=%s&key=%s", certs_path("client.pem"), certs_path("client.key"));
    must_work(tls_url(s, query));
    snprintf(query, sizeof(query), "&cert=%s&key=%s", certs_path("stranger.pem"), certs_path("stranger.key"));
    must_be_refused(tls_url(s, query), HF_EREFUSED, "");
    snprintf(query, sizeof(query), "&cert=%s&key=%s", certs_path("oldclient.pem"), certs_path("oldclient.key"));
    must_be_refused(tls_url(s, query), HF_EREFUSED, "");
    snprintf(query, sizeof(query), "&cert=%s&key=%s", certs_path("client.pem"), certs_path("stranger.key"));
    must_be_refused(tls_url(s, query), HF_EINVALID, "key");
    snprintf(query, sizeof(query), "&cert=%s&key=%s", certs_path("client.pem"), certs_path("nothing.key"));
    must_be_refused(tls_url(s, query), HF_EINVALID, "nothing.key");
    redis_end(s);
}

/* TLS to a plain port and plain text to a TLS port both fail in time. */
static void tls_and_plain_do_not_mix(void **state)
{
    redis_server *s = tls_server("good", "no");
    hf_client    *client;
    hf_error      err;
    char          url[4096];

    (void)state;
    snprintf(url, sizeof(url), "rediss://127.0.0.1:%d?ca=%s", redis_port(s), certs_path("ca.pem"));
    int64_t from = now_ms();
    int     status = try_open(&client, url, &err);
    assert_true(status == HF_EUNREACHABLE || status == HF_EREFUSED);
    assert_true(now_ms() - from < 6000);
    snprintf(url, sizeof(url), "redis://127.0.0.1:%d", redis_tls_port(s));
    from = now_ms();
    status = try_open(&client, url, &err);
    assert_true(status == HF_EUNREACHABLE || status == HF_EREFUSED);
    assert_true(now_ms() - from < 6000);
    assert_int_equal(redis_keys(s), 0);
    redis_end(s);
}

/* The established connection keeps working. The next one is rejected with the reason, so the lock is lost at its
 * deadline. */
static void a_certificate_that_expires_fails_the_next_connection(void **state)
{
    redis_server *s = tls_server("good", "no");
    hf_client    *client;
    hf_error      err;

    (void)state;
    int status = hf_open(&client, tls_url(s, ""), HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_LEASE_MS), &err);
    assert_status_err(HF_OK, status, &err);
    hf_lock *lock = must_mutex(client, "bad", NULL);
    must_acquire(lock, 2000);
    redis_do(s, "CONFIG SET tls-cert-file %s tls-key-file %s", certs_path("expired.pem"), certs_path("expired.key"));
    must_be_renewed(lock);
    redis_do(s, "CLIENT KILL TYPE normal SKIPME yes");
    must_be_lost(lock);
    assert_status(HF_LOST, hf_release(lock, NULL));
    memset(&err, 0, sizeof(err));
    status = hf_acquire(lock, 500, NULL, &err);
    assert_true(status == HF_EREFUSED || status == HF_EUNREACHABLE);
    assert_non_null(strcasestr(err.text, "expired"));
    redis_do(s, "CONFIG SET tls-cert-file %s tls-key-file %s", certs_path("good.pem"), certs_path("good.key"));
    sleep_ms(300); /* the client remembers a rejection for a moment */
    must_acquire(lock, 10000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    redis_end(s);
}

/* The proxy cuts the encrypted stream at many offsets, in both directions. */
static void locks_survive_cuts_in_the_tls_stream(void **state)
{
    redis_server *s = tls_server("good", "no");
    char          upstream[32], url[4096];
    hf_client    *client;
    hf_error      err;

    (void)state;
    snprintf(upstream, sizeof(upstream), "127.0.0.1:%d", redis_tls_port(s));
    proxy *p = proxy_start(upstream);
    snprintf(url, sizeof(url), "rediss://127.0.0.1:%d?ca=%s", proxy_port(p), certs_path("ca.pem"));
    int status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), &err);
    assert_status_err(HF_OK, status, &err);
    hf_lock *lock = must_mutex(client, "tls-cut", NULL);
    for (int bytes = 0; bytes < 2000; bytes += 67) {
        int rule = proxy_add(p, &(proxy_rule){.way = bytes % 2 ? PROXY_UP : PROXY_DOWN,
                                              .what = PROXY_CUT,
                                              .bytes = bytes,
                                              .end = bytes % 4 == 0 ? PROXY_RST : PROXY_FIN,
                                              .times = 1});
        status = hf_acquire(lock, SOON_MS, NULL, &err);
        assert_status_err(HF_OK, status, &err);
        status = hf_release(lock, NULL);
        assert_true(status == HF_OK || status == HF_EUNREACHABLE);
        proxy_remove(p, rule);
    }
    hf_free(lock);
    must_close(client);
    assert_int_equal(redis_int(s, "EXISTS tls-cut"), 0);
    proxy_end(p);
    redis_end(s);
}

/* Starts a Sentinel that announces the server's TLS port. Its certificate comes from another CA than the server's. */
static redis_server *tls_sentinel(const redis_server *of)
{
    static char key[1100], pem[1100], ca[1100], config[128];

    snprintf(key, sizeof(key), "%s", certs_path("foreign.key"));
    snprintf(pem, sizeof(pem), "%s", certs_path("foreign.pem"));
    snprintf(ca, sizeof(ca), "%s", certs_path("other.pem"));
    snprintf(config, sizeof(config), "sentinel monitor tls 127.0.0.1 %d 1\n", redis_tls_port(of));
    const char *args[] = {"--sentinel", "--tls-cert-file",
                          pem,          "--tls-key-file",
                          key,          "--tls-ca-cert-file",
                          ca,           "--tls-auth-clients",
                          "no",         NULL};
    return redis_start(&(redis_setup){.tls = true, .args = args, .config = config});
}

static void sentinels_have_separate_tls_settings(void **state)
{
    redis_server *s = tls_server("good", "no"), *sentinel = tls_sentinel(s);
    char          url[8192], ca[1100], other[1100];
    int           port = redis_port(sentinel), tls_port = redis_tls_port(sentinel);

    (void)state;
    snprintf(ca, sizeof(ca), "%s", certs_path("ca.pem"));
    snprintf(other, sizeof(other), "%s", certs_path("other.pem"));
    snprintf(url, sizeof(url), "rediss-sentinel://127.0.0.1:%d/tls?ca=%s&sentinel-ca=%s", tls_port, ca, other);
    must_work(url);
    snprintf(url, sizeof(url), "rediss-sentinel://127.0.0.1:%d/tls?ca=%s&sentinel-tls=no", port, ca);
    must_work(url);
    snprintf(url, sizeof(url), "rediss-sentinel://127.0.0.1:%d/tls?ca=%s", tls_port, ca);
    must_be_refused(url, HF_EREFUSED, "certificate");
    snprintf(url, sizeof(url), "rediss-sentinel://127.0.0.1:%d/tls?ca=%s&sentinel-ca=%s", tls_port, other, other);
    must_be_refused(url, HF_EREFUSED, "certificate");
    snprintf(url, sizeof(url), "rediss-sentinel://127.0.0.1:%d/tls?ca=%s&sentinel-ca=%s", port, ca, other);
    must_be_refused(url, HF_EUNREACHABLE, "Sentinels");
    redis_end(sentinel);
    redis_end(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_valid_certificate_is_accepted),
        cmocka_unit_test(an_expired_certificate_is_rejected),
        cmocka_unit_test(a_certificate_from_an_unknown_ca_is_rejected),
        cmocka_unit_test(a_certificate_for_another_host_is_rejected),
        cmocka_unit_test(client_certificates_are_presented),
        cmocka_unit_test(tls_and_plain_do_not_mix),
        cmocka_unit_test(a_certificate_that_expires_fails_the_next_connection),
        cmocka_unit_test(locks_survive_cuts_in_the_tls_stream),
        cmocka_unit_test(sentinels_have_separate_tls_settings),
    };
    return cmocka_run_group_tests_name("redis, TLS", tests, create_certificates, remove_certificates);
}
