/* SPDX-License-Identifier: MIT */
/* TLS to a server's secureClientPort. The server demands client certificates, as it does by default. Its own
 * certificate is for the name localhost only. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/certs.h"
#include "lib/server.h"

#define NAMED "&tls-name=localhost"
#define MANY 300

static int secure_port;

/* `ca` and `cert` are names of certs.h, or NULL. The result is valid until the next call. */
static const char *url_of(const char *host, int port, const char *ca, const char *cert, const char *more)
{
    static char url[9000];
    const char *folder = certs_path("");
    int         len = snprintf(url, sizeof url, "zookeeper://%s:%d/faults?tls=yes%s", host, port, more);

    if (ca != NULL)
        len += snprintf(url + len, sizeof url - (size_t)len, "&ca=%s%s.pem", folder, ca);
    if (cert != NULL)
        snprintf(url + len, sizeof url - (size_t)len, "&cert=%s%s.pem&key=%s%s.key", folder, cert, folder, cert);
    return url;
}

static hf_client *open_url(const char *url)
{
    hf_client *client;
    hf_error   err;

    assert_status_err(HF_OK, hf_open(&client, url, PATIENT_CLIENT, &err), &err);
    return client;
}

/* Returns the status of an open that must fail, with `fragment` in its message. */
static int open_failure(const char *url, int64_t timeout_ms, const char *fragment)
{
    hf_client *client;
    hf_error   err;
    int        status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = timeout_ms), &err);

    assert_int_not_equal(status, HF_OK);
    if (strstr(err.text, fragment) == NULL)
        fail_msg("'%s' does not say '%s'", err.text, fragment);
    return status;
}

static void clients_with_and_without_tls_share_a_lock(void **state)
{
    (void)state;
    hf_client *secure = open_url(url_of("alice:s3cret@localhost", secure_port, "ca", "client", "")), *plain;
    hf_lock   *lock, *second;
    acquirer   a = {0};

    plain = open_directly("");
    lock = must_mutex(secure, "shared", NULL);
    second = must_mutex(plain, "shared", NULL);
    must_acquire(second, 20000);
    assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    acquirer_start(&a, lock, 20000, 0);
    assert_true(raw_await_count(raw, folder_of("shared"), 2));
    must_release(second);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_status(HF_OK, a.released);
    hf_free(lock);
    hf_free(second);
    close_client(secure);
    close_client(plain);
}

static bool any_finding(const hf_finding *finding, void *arg)
{
    (void)finding;
    (void)arg;
    return true;
}

/* Each call takes three round trips or more, and thus longer than the server timeout (contract 25). One round trip
 * leaves the server 5 s for its own work, which its TLS handshake can need on a busy machine. */
static void opening_and_administration_go_on_while_replies_arrive(void **state)
{
    (void)state;
    proxy      *far = start_far_proxy(secure_port, 1300);
    hf_client  *holder = open_directly(""), *client;
    hf_lock    *lock = must_semaphore(holder, "far", 2, NULL);
    const char *url = url_of("alice:s3cret@localhost", proxy_port(far), "ca", "client", "");
    hf_error    err;
    int64_t     removed = 0;

    must_acquire(lock, 20000);
    assert_status_err(HF_OK, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 7600), &err), &err);
    must_hold(client, "far", 1, 0);
    assert_status_err(HF_OK, hf_check(client, any_finding, NULL, &err), &err);
    assert_status_err(HF_OK, hf_break(client, "far", NULL, &removed, &err), &err);
    assert_int_equal(removed, 1);
    hf_free(lock);
    close_client(client);
    close_client(holder);
    proxy_end(far);
}

/* The list and the renewals take several TLS records. */
static void many_grants_survive_a_reconnect(void **state)
{
    (void)state;
    proxy     *way = start_proxy(secure_port);
    hf_client *client = open_url(url_of("127.0.0.1", proxy_port(way), "ca", "client", NAMED));
    hf_lock   *permits = must_semaphore(client, "many", MANY, HF_OPTIONS(.weight = MANY));
    int64_t    session = raw_session_of(client);

    must_acquire(permits, 60000);
    proxy_drop(way, PROXY_RST);
    assert_eventually(hf_renew(permits, 0, NULL) == HF_OK);
    assert_int_equal(raw_session_of(client), session);
    assert_int_equal(raw_count(raw, folder_of("many/leases"), NULL, 0), MANY);
    must_hold(client, "many", 1, 0);
    must_release(permits);
    hf_free(permits);
    close_client(client);
    proxy_end(way);
}

static void the_server_is_verified(void **state)
{
    (void)state;
    const int64_t ms = SERVER_TIMEOUT_MS;

    assert_status(HF_EREFUSED, open_failure(url_of("127.0.0.1", secure_port, NULL, "client", NAMED), ms, "ca="));
    assert_status(HF_EREFUSED, open_failure(url_of("127.0.0.1", secure_port, "other", "client", NAMED), ms, "ca="));
    assert_status(HF_EREFUSED, open_failure(url_of("127.0.0.1", secure_port, "ca", "client", ""), ms, "tls-name="));
    assert_status(HF_EINVALID, open_failure(url_of("127.0.0.1", secure_port, "absent", NULL, ""), ms, "absent.pem"));
    close_client(open_url(url_of("127.0.0.1", secure_port, "ca", "client", "&tls-verify=ca")));
}

/* The server's alert can be lost when it resets the connection. Either message names the option. */
static void the_client_is_verified(void **state)
{
    (void)state;
    open_failure(url_of("127.0.0.1", secure_port, "ca", NULL, NAMED), 5000, "cert=");
    open_failure(url_of("127.0.0.1", secure_port, "ca", "stranger", NAMED), 5000, "cert=");
}

static void the_wrong_port_is_named(void **state)
{
    (void)state;
    char url[100];

    assert_status(HF_EUNREACHABLE, open_failure(url_of("127.0.0.1", server.port, "ca", "client", NAMED),
                                                SHORT_TIMEOUT_MS, "secureClientPort"));
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/", secure_port);
    assert_status(HF_EUNREACHABLE, open_failure(url, SHORT_TIMEOUT_MS, "tls=yes"));
}

static int setup(void **state)
{
    char here[2000], settings[6000];

    (void)state;
    if (getcwd(here, sizeof here) == NULL)
        return -1;
    certs_create(here);
    if (system("cat certificates/named.key certificates/named.pem >certificates/keys.pem") != 0)
        return -1;
    secure_port = server_port();
    snprintf(settings, sizeof settings,
             "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\nsecureClientPort=%d\n"
             "secureClientPortAddress=127.0.0.1\nssl.keyStore.location=%s\nssl.trustStore.location=%s\n",
             secure_port, certs_path("keys.pem"), certs_path("ca.pem"));
    zoo_set_debug_level(0);
    if (!zk_server_start_with(&server, "server", settings))
        return -1;
    raw = raw_open(server.port, 60000, NULL);
    return raw != NULL ? 0 : -1;
}

static int teardown(void **state)
{
    (void)state;
    zookeeper_close(raw);
    zk_server_stop(&server);
    certs_remove();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_with_and_without_tls_share_a_lock),
        cmocka_unit_test(many_grants_survive_a_reconnect),
        cmocka_unit_test(opening_and_administration_go_on_while_replies_arrive),
        cmocka_unit_test(the_server_is_verified),
        cmocka_unit_test(the_client_is_verified),
        cmocka_unit_test(the_wrong_port_is_named),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
