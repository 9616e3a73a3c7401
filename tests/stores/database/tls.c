/* SPDX-License-Identifier: MIT */
/*
 * TLS connections to MySQL and PostgreSQL. A valid certificate is accepted. An expired, untrusted or mismatched
 * certificate is rejected in time and with the reason. A URL that asks for TLS never gets plain text.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/certs.h"
#include "lib/proxy.h"

/* PostgreSQL reloads asynchronously. A new session inherits the time of the last reload from the postmaster. */
static void reload(const dbserver *of)
{
    char    before[128] = "", after[128] = "";
    int64_t until_ms = now_ms() + 20000;

    if (of->postgres)
        assert_true(dbserver_sql(of, "SELECT pg_conf_load_time()", before, sizeof before));
    assert_true(dbserver_reload(of));
    while (of->postgres && (after[0] == '\0' || strcmp(before, after) == 0)) {
        assert_true(now_ms() < until_ms);
        assert_true(dbserver_sql(of, "SELECT pg_conf_load_time()", after, sizeof after));
    }
}

/* The server presents this certificate from its next connection on. */
static void use_certificate(const dbserver *of, const char *name)
{
    uid_t user;
    gid_t group;

    certs_install(name);
    if (dbserver_owner(of, &user, &group) && chown(certs_path("server.key"), user, group) != 0)
        exit(3);
    if (of->pid > 0)
        reload(of);
}

void db_tls_make(const char *kind)
{
    static const char *more[16];
    dbserver           planned = {.postgres = strcmp(kind, "postgresql") == 0};
    const char        *place = dbserver_base_folder(planned.postgres);

    if (place == NULL)
        exit(3);
    certs_create(place);
    use_certificate(&planned, "good");
    const char *const postgres[] = {"-c", "ssl=on",
                                    "-c", certs_option("ssl_cert_file=", "server.pem"),
                                    "-c", certs_option("ssl_key_file=", "server.key"),
                                    "-c", certs_option("ssl_ca_file=", "ca.pem"),
                                    NULL};
    const char *const mysql[] = {certs_option("--ssl-cert=", "server.pem"), certs_option("--ssl-key=", "server.key"),
                                 certs_option("--ssl-ca=", "ca.pem"), NULL};
    for (int i = 0; i < 9; i++) {
        more[i] = planned.postgres ? postgres[i] : i < 4 ? mysql[i] : NULL;
        if (more[i] == NULL)
            break;
    }
    dbserver_extra_args = more;
}

/* The user "secure" must use TLS. The user "strict" must also present a client certificate. */
static int create_users(void **state)
{
    char path[PATH_MAX + 32];

    (void)state;
    if (!server.postgres) {
        db_do("CREATE USER secure@'%' REQUIRE SSL; GRANT ALL ON locks.* TO secure@'%';"
              "CREATE USER strict@'%' REQUIRE X509; GRANT ALL ON locks.* TO strict@'%'");
        return 0;
    }
    db_do("CREATE ROLE secure LOGIN SUPERUSER; CREATE ROLE strict LOGIN SUPERUSER");
    snprintf(path, sizeof path, "%s/data/pg_hba.conf", server.folder);
    FILE *file = fopen(path, "we");
    if (file == NULL)
        return -1;
    fputs("hostssl all strict all cert\nhostssl all secure all trust\nhost all secure,strict all reject\n"
          "host all all all trust\n",
          file);
    fclose(file);
    reload(&server);
    return 0;
}

/* Returns a URL that verifies the server against this CA file, or against the system's trust store if `ca` is "". */
static const char *tls_url(const char *user, const char *ca, const char *more)
{
    char options[4096];

    if (server.postgres)
        snprintf(options, sizeof options, "?sslmode=verify-full%s%s%s", ca[0] ? "&sslrootcert=" : "",
                 ca[0] ? certs_path(ca) : "", more);
    else
        snprintf(options, sizeof options, "?tls=yes%s%s%s", ca[0] ? "&tls_ca=" : "", ca[0] ? certs_path(ca) : "", more);
    return db_url(user, server.postgres ? "postgres" : "locks", options);
}

/* Replaces 127.0.0.1 with localhost in the URL. */
static const char *by_name(const char *url)
{
    static char text[5000];
    const char *at = strstr(url, "127.0.0.1");

    assert_non_null(at);
    snprintf(text, sizeof text, "%.*slocalhost%s", (int)(at - url), url, at + strlen("127.0.0.1"));
    return text;
}

static const char *client_cert(const char *cert, const char *key)
{
    static char text[6000];

    snprintf(text, sizeof text, server.postgres ? "&sslcert=%s&sslkey=%s" : "&tls_cert=%s&tls_key=%s", certs_path(cert),
             certs_path(key));
    return text;
}

/* With TLS 1.3 the client finishes its handshake before the server checks the client certificate. A rejection may
 * then look like a closed connection, which may_only_disconnect allows. */
static void must_not_open(const char *url, const char *word, bool may_only_disconnect)
{
    hf_client *client;
    hf_error   err = {0};
    int64_t    from = now_ms();
    int        status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 20000), &err);

    if (status == HF_OK) {
        hf_close(client, 0);
        fail_msg("%s was accepted", url);
    }
    if (status == HF_EUNREACHABLE && may_only_disconnect)
        return;
    assert_status_err(HF_EREFUSED, status, &err);
    assert_true(now_ms() - from < 20000);
    if (strcasestr(err.text, word) == NULL)
        fail_msg("'%s' does not say '%s'", err.text, word);
}

static void must_be_refused(const char *url, const char *word)
{
    must_not_open(url, word, false);
}

static void a_valid_certificate_is_accepted(void **state)
{
    (void)state;
    use_certificate(&server, "good");
    db_must_work(tls_url("secure", "ca.pem", ""), "tls");
}

static void invalid_certificates_are_rejected(void **state)
{
    (void)state;
    must_be_refused(tls_url("secure", "other.pem", ""), "certificate");
    must_be_refused(tls_url("secure", "nothing.pem", ""), "");
    use_certificate(&server, "expired");
    must_be_refused(tls_url("secure", "ca.pem", ""), server.postgres ? "certificate" : "expired");
    use_certificate(&server, "foreign");
    must_be_refused(tls_url("secure", "ca.pem", ""), "certificate");
    use_certificate(&server, "wronghost");
    must_be_refused(by_name(tls_url("secure", "ca.pem", "")), "");
    if (server.postgres) /* as documented, MariaDB's library 3.4 and later skips this check for 127.0.0.1 */
        must_be_refused(tls_url("secure", "ca.pem", ""), "");
    use_certificate(&server, "named");
    db_must_work(by_name(tls_url("secure", "ca.pem", "")), "tls");
    use_certificate(&server, "good");
    db_must_work(tls_url("secure", "ca.pem", ""), "tls");
}

static void client_certificates_are_presented(void **state)
{
    (void)state;
    use_certificate(&server, "good");
    must_be_refused(tls_url("strict", "ca.pem", ""), "");
    must_not_open(tls_url("strict", "ca.pem", client_cert("stranger.pem", "stranger.key")), "", true);
    must_be_refused(tls_url("strict", "ca.pem", client_cert("client.pem", "stranger.key")), "");
    db_must_work(tls_url("strict", "ca.pem", client_cert("client.pem", "client.key")), "tls");
}

/* Replaces the server's port with the proxy's in the URL. */
static const char *through_proxy(const proxy *server_proxy, const char *direct)
{
    static char url[5000];
    char        port[16];
    const char *at;

    snprintf(port, sizeof port, ":%d/", server.port);
    at = strstr(direct, port);
    assert_non_null(at);
    snprintf(url, sizeof url, "%.*s:%d/%s", (int)(at - direct), direct, proxy_port(server_proxy), at + strlen(port));
    return url;
}

static proxy *start_proxy(void)
{
    char upstream[32];

    snprintf(upstream, sizeof upstream, "127.0.0.1:%d", server.port);
    return proxy_start(upstream);
}

/* If the URL names no CA, only the system's trust store counts, whatever the client library accepts by default. */
static void without_a_ca_only_the_system_store_is_trusted(void **state)
{
    (void)state;
    use_certificate(&server, "good");
    must_be_refused(tls_url("secure", "", ""), "certificate");
    if (!server.postgres) { /* the library trusts a server that knows the password */
        db_do("CREATE USER known@'%' IDENTIFIED BY 'secret'; GRANT ALL ON locks.* TO known@'%'");
        must_be_refused(tls_url("known:secret", "", ""), "certificate");
        db_must_work(tls_url("known:secret", "ca.pem", ""), "tls"); /* the control */
    }
}

/* Whether the proxy can read the SQL that the client sends. */
static bool is_plain(const char *url)
{
    proxy *server_proxy = start_proxy();
    int    rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "holdfast_"});

    db_must_work(through_proxy(server_proxy, url), "tls");
    bool plain = proxy_hits(server_proxy, rule) > 0;
    proxy_end(server_proxy);
    return plain;
}

/* The result must not depend on the client library's default, even if the server's certificate is untrusted. */
static void tls_is_used_unless_the_url_turns_it_off(void **state)
{
    const char *database = server.postgres ? "postgres" : "locks";

    (void)state;
    use_certificate(&server, "foreign");
    assert_false(is_plain(db_url("app", database, "")));
    assert_true(is_plain(db_url("app", database, server.postgres ? "?sslmode=disable" : "?tls=no")));
    use_certificate(&server, "good");
    assert_false(is_plain(tls_url("app", "ca.pem", "")));
}

static void a_cut_handshake_is_unreachable_not_refused(void **state)
{
    proxy      *server_proxy = start_proxy();
    const char *url = through_proxy(server_proxy, tls_url("secure", "ca.pem", ""));
    hf_client  *client;
    hf_error    err;

    (void)state;
    use_certificate(&server, "good");
    for (int bytes = 0; bytes <= 1000; bytes += 125) {
        proxy_rule cut = {.way = PROXY_DOWN, .what = PROXY_CUT, .bytes = bytes, .end = bytes % 2};
        int        rule = proxy_add(server_proxy, &cut);
        int        status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 1000), &err);
        proxy_remove(server_proxy, rule);
        assert_status_err(HF_EUNREACHABLE, status, &err);
    }
    db_must_work(url, "tls"); /* the control: without cuts it works */
    proxy_end(server_proxy);
}

/* A URL with one file of TLS, and without tls= or sslmode=. */
static const char *url_with(const char *key, const char *file, const char *more)
{
    char options[4096];

    snprintf(options, sizeof options, "?%s=%s%s", key, certs_path(file), more);
    return db_url("app", server.postgres ? "postgres" : "locks", options);
}

static const char *url_with_client_cert(void)
{
    char key[2048];

    snprintf(key, sizeof key, "&%s=%s", server.postgres ? "sslkey" : "tls_key", certs_path("client.key"));
    return url_with(server.postgres ? "sslcert" : "tls_cert", "client.pem", key);
}

static void any_tls_option_means_tls(void **state)
{
    const char *ca = server.postgres ? "sslrootcert" : "tls_ca";
    hf_client  *client;

    (void)state;
    use_certificate(&server, "good");
    assert_false(is_plain(url_with(ca, "ca.pem", "")));
    must_be_refused(url_with(ca, "other.pem", ""), "certificate");
    must_be_refused(url_with(ca, "nothing.pem", server.postgres ? "&sslmode=require" : ""), "");
    must_be_refused(url_with(server.postgres ? "sslcert" : "tls_cert", "nothing.pem", ""), "");
    if (server.postgres) /* an explicit sslmode=disable counts; tests/stores/urls has it */
        return;
    assert_status(HF_EINVALID, hf_open(&client, url_with(ca, "ca.pem", "&tls=no"), NULL, NULL));
    assert_status(HF_EINVALID, hf_open(&client, url_with("tls_key", "client.key", ""), NULL, NULL));
}

static void must_send_no_login(const char *url)
{
    proxy *server_proxy = start_proxy();
    int    rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "app"});

    must_be_refused(through_proxy(server_proxy, url), "turn TLS on in the server");
    assert_true(proxy_get_stats(server_proxy).accepted > 0);
    assert_int_equal(proxy_hits(server_proxy, rule), 0);
    proxy_end(server_proxy);
}

/* Tries plain text as a user who requires TLS, and TLS to a server without it. */
static void there_is_no_fallback_between_tls_and_plain_text(void **state)
{
    const char *database = server.postgres ? "postgres" : "locks";

    (void)state;
    must_be_refused(db_url("secure", database, server.postgres ? "?sslmode=disable" : "?tls=no"), "");
    dbserver_kill(&server);
    dbserver_extra_args = NULL;
    assert_true(dbserver_restart(&server));
    must_be_refused(tls_url("app", "ca.pem", ""), "");
    must_send_no_login(db_url("app", database, "?tls-verify=none"));
    must_be_refused(url_with_client_cert(), "");
    if (server.postgres)
        must_be_refused(db_url("app", database, "?ssl_min_protocol_version=TLSv1.3"), "SSL");
    db_must_work(db_url("app", database, ""), "plain"); /* the control: the server is up */
}

int db_tls_group(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_valid_certificate_is_accepted),
        cmocka_unit_test(invalid_certificates_are_rejected),
        cmocka_unit_test(without_a_ca_only_the_system_store_is_trusted),
        cmocka_unit_test(tls_is_used_unless_the_url_turns_it_off),
        cmocka_unit_test(client_certificates_are_presented),
        cmocka_unit_test(any_tls_option_means_tls),
        cmocka_unit_test(a_cut_handshake_is_unreachable_not_refused),
        cmocka_unit_test(there_is_no_fallback_between_tls_and_plain_text),
    };

    return cmocka_run_group_tests_name("TLS", tests, create_users, NULL);
}
