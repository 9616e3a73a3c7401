/* SPDX-License-Identifier: MIT */
/* Parsing Redis URLs: the resulting settings, and the messages for invalid URLs. */
#include "stores/redis/protocol/config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/url/url.h"

static hf__redis_config config;
static hf_error         err;

static int parse(const char *text)
{
    const hf_store_env env = {.server_timeout_ms = 1234, .program = "a b", .pid = 77};
    hf_url             url;
    int                status;

    memset(&err, 0, sizeof err);
    assert_int_equal(hf__url_parse(&url, text, &err), HF_OK);
    status = hf__redis_config_read(&config, &url, &env, &err);
    hf__url_finish(&url);
    return status;
}

static void accept(const char *text)
{
    if (parse(text) != HF_OK)
        fail_msg("%s is refused: %s", text, err.text);
}

static void refuse(const char *text, const char *reason)
{
    static const hf__redis_config nothing;

    if (parse(text) != HF_EINVALID)
        fail_msg("%s was accepted", text);
    if (strstr(err.text, reason) == NULL)
        fail_msg("%s is refused with: %s", text, err.text);
    assert_memory_equal(&config, &nothing, sizeof nothing);
}

static void an_empty_url_has_the_defaults(void **state)
{
    (void)state;
    accept("redis://");
    assert_int_equal(config.host_count, 1);
    assert_string_equal(config.hosts[0].name, "localhost");
    assert_string_equal(config.hosts[0].port, "6379");
    assert_int_equal(config.db, 0);
    assert_null(config.login.user);
    assert_null(config.login.password);
    assert_string_equal(config.client_name, "holdfast:a_b:77");
    assert_false(config.tls.on);
    assert_int_equal(config.layout, HF__LAYOUT_REDISSON);
    assert_string_equal(config.prefix, "");
    assert_true(config.notifications);
    assert_false(config.fence_plain_counter);
    assert_int_equal(config.fair_wait_ms, 5000);
    assert_int_equal(config.fence_keep_ms, 86400000);
    assert_int_equal(config.server_timeout_ms, 1234);
    hf__redis_config_finish(&config);
}

static void hosts_ports_and_database_are_parsed(void **state)
{
    (void)state;
    accept("redis://db.example:7000/3");
    assert_string_equal(config.hosts[0].name, "db.example");
    assert_string_equal(config.hosts[0].port, "7000");
    assert_int_equal(config.db, 3);
    hf__redis_config_finish(&config);
    refuse("redis://a,b", "takes one host");
    accept("redis-cluster://[::1]:7000,10.0.0.1, [fe80::2] ,c:1");
    assert_int_equal(config.host_count, 4);
    assert_string_equal(config.hosts[0].name, "::1");
    assert_string_equal(config.hosts[0].port, "7000");
    assert_string_equal(config.hosts[1].name, "10.0.0.1");
    assert_string_equal(config.hosts[1].port, "6379");
    assert_string_equal(config.hosts[2].name, "fe80::2");
    assert_string_equal(config.hosts[3].port, "1");
    hf__redis_config_finish(&config);
    accept("redis+unix:///run/redis%20a.sock?db=2");
    assert_string_equal(config.path, "/run/redis a.sock");
    assert_int_equal(config.db, 2);
    assert_int_equal(config.host_count, 0);
    hf__redis_config_finish(&config);
}

static void credentials_are_parsed(void **state)
{
    (void)state;
    accept("redis://me:se%40cret@h");
    assert_string_equal(config.login.user, "me");
    assert_string_equal(config.login.password, "se@cret");
    hf__redis_config_finish(&config);
    accept("redis://:secret@h?client-name=cron");
    assert_null(config.login.user);
    assert_string_equal(config.login.password, "secret");
    assert_string_equal(config.client_name, "cron");
    hf__redis_config_finish(&config);
    accept("redis://h?password=p");
    assert_string_equal(config.login.password, "p");
    hf__redis_config_finish(&config);
    accept("redis+unix://:pw@/run/r");
    assert_string_equal(config.login.password, "pw");
    hf__redis_config_finish(&config);
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void the_password_comes_from_url_then_file_then_environment(void **state)
{
    (void)state;
    write_file("password", "from file\r\nsecond line\n");
    write_file("empty", "\n");
    accept("redis://h?password-file=password");
    assert_string_equal(config.login.password, "from file");
    hf__redis_config_finish(&config);
    setenv("HOLDFAST_REDIS_PASSWORD", "from env", 1);
    accept("redis://me@h");
    assert_string_equal(config.login.password, "from env");
    hf__redis_config_finish(&config);
    accept("redis://h?password-file=password");
    assert_string_equal(config.login.password, "from file");
    hf__redis_config_finish(&config);
    accept("redis://:url@h?password-file=password");
    assert_string_equal(config.login.password, "url");
    hf__redis_config_finish(&config);
    accept("redis://:@h");
    assert_string_equal(config.login.password, "from env");
    hf__redis_config_finish(&config);
    accept("redis://me:@h");
    assert_string_equal(config.login.password, "from env");
    hf__redis_config_finish(&config);
    accept("redis://me@h?password=");
    assert_string_equal(config.login.password, "from env");
    hf__redis_config_finish(&config);
    accept("redis://me:@h?password-file=password");
    assert_string_equal(config.login.password, "from file");
    hf__redis_config_finish(&config);
    unsetenv("HOLDFAST_REDIS_PASSWORD");
    refuse("redis://h?password-file=empty", "empty first line");
    refuse("redis://h?password-file=nowhere", "No such file");
    refuse("redis://me@h", "a user and no password");
    unlink("password");
    unlink("empty");
}

static void tls_options_are_parsed(void **state)
{
    (void)state;
    accept("rediss://h?ca=/c&cert=/d&key=/e&tls-name=n");
    assert_true(config.tls.on);
    assert_string_equal(config.tls.ca_file, "/c");
    assert_string_equal(config.tls.cert_file, "/d");
    assert_string_equal(config.tls.key_file, "/e");
    assert_string_equal(config.tls.tls_name, "n");
    hf__redis_config_finish(&config);
    accept("rediss://h?cert=/both");
    assert_string_equal(config.tls.key_file, "/both");
    hf__redis_config_finish(&config);
    refuse("redis://h?ca=/c", "rediss://");
    refuse("rediss://h?key=/e", "needs \"cert\"");
    refuse("rediss://h?ca=", "is empty");
}

static void lock_options_are_parsed(void **state)
{
    (void)state;
    accept("redis://h?layout=plain&prefix=app%3A&fence=redisson&news=off&fair-wait=2s&fence-keep=7d");
    assert_int_equal(config.layout, HF__LAYOUT_PLAIN);
    assert_string_equal(config.prefix, "app:");
    assert_true(config.fence_plain_counter);
    assert_false(config.notifications);
    assert_int_equal(config.fair_wait_ms, 2000);
    assert_int_equal(config.fence_keep_ms, INT64_C(7) * 86400000);
    hf__redis_config_finish(&config);
    refuse("redis://h?layout=other", "\"redisson\" or \"plain\"");
    refuse("redis://h?forget-fences=yes", "forget-fences");
    accept("redis-cluster://h");
    assert_false(config.forgets_fences);
    assert_int_equal(config.fence_keep_ms, 600000);
    hf__redis_config_finish(&config);
    refuse("redis://h?fair-wait=2w", "like 5000ms or 5s");
    refuse("redis://h?fair-wait=99999999999d", "like 5000ms or 5s");
    refuse("redis://h?fair-wait=0", "like 5000ms or 5s");
    refuse("redis://h?fair-wait=-5", "like 5000ms or 5s");
    refuse("redis://h?nwes=off", "knows no option \"nwes\"");
}

static void sentinel_urls_are_parsed(void **state)
{
    (void)state;
    accept("redis-sentinel://me:pw@s1,s2:7000,[::1]/main?db=3&prefix=p");
    assert_int_equal(config.host_count, 0);
    assert_string_equal(config.master_name, "main");
    assert_string_equal(config.login.user, "me");
    assert_string_equal(config.login.password, "pw");
    assert_int_equal(config.db, 3);
    assert_false(config.tls.on);
    assert_true(config.sentinels->is_sentinel);
    assert_int_equal(config.sentinels->host_count, 3);
    assert_string_equal(config.sentinels->hosts[0].port, "26379");
    assert_string_equal(config.sentinels->hosts[1].port, "7000");
    assert_string_equal(config.sentinels->hosts[2].name, "::1");
    assert_null(config.sentinels->login.user);
    assert_null(config.sentinels->login.password);
    assert_int_equal(config.sentinels->db, 0);
    assert_false(config.sentinels->tls.on);
    assert_int_equal(config.sentinels->server_timeout_ms, 1234);
    assert_string_equal(config.sentinels->client_name, config.client_name);
    hf__redis_config_finish(&config);
    accept("redis-sentinel://s/m?sentinel-user=w&sentinel-password=x");
    assert_null(config.login.password);
    assert_string_equal(config.sentinels->login.user, "w");
    assert_string_equal(config.sentinels->login.password, "x");
    hf__redis_config_finish(&config);
    setenv("HOLDFAST_SENTINEL_PASSWORD", "from env", 1);
    accept("redis-sentinel://s/m");
    assert_string_equal(config.sentinels->login.password, "from env");
    assert_null(config.login.password);
    hf__redis_config_finish(&config);
    unsetenv("HOLDFAST_SENTINEL_PASSWORD");
    refuse("redis-sentinel://s", "name of the master");
    refuse("redis-sentinel://s/", "name of the master");
    refuse("redis-sentinel://s/a/b", "name of the master");
    refuse("redis-sentinel://s/m?sentinel-user=w", "no password for it");
    refuse("redis-sentinel://s/m?sentinel-nmae=w", "knows no option");
    refuse("redis-sentinel://s:x/m", "from 1 to 65535");
    refuse("redis://h?sentinel-user=w", "knows no option");
}

static void sentinels_inherit_tls_options(void **state)
{
    (void)state;
    accept("rediss-sentinel://s/m?ca=/c&cert=/d&key=/e&tls-name=n");
    assert_true(config.tls.on);
    assert_true(config.sentinels->tls.on);
    assert_string_equal(config.sentinels->tls.ca_file, "/c");
    assert_string_equal(config.sentinels->tls.cert_file, "/d");
    assert_string_equal(config.sentinels->tls.key_file, "/e");
    assert_null(config.sentinels->tls.tls_name);
    hf__redis_config_finish(&config);
    accept("rediss-sentinel://s/m?ca=/c&sentinel-tls=no");
    assert_true(config.tls.on);
    assert_false(config.sentinels->tls.on);
    hf__redis_config_finish(&config);
    accept("rediss-sentinel://s/m?ca=/c&cert=/d&sentinel-ca=/sc&sentinel-cert=/sd&sentinel-tls-name=sn");
    assert_string_equal(config.sentinels->tls.ca_file, "/sc");
    assert_string_equal(config.sentinels->tls.cert_file, "/sd");
    assert_string_equal(config.sentinels->tls.key_file, "/sd");
    assert_string_equal(config.sentinels->tls.tls_name, "sn");
    hf__redis_config_finish(&config);
    accept("redis-sentinel://s/m?sentinel-tls=yes&sentinel-ca=/sc");
    assert_false(config.tls.on);
    assert_true(config.sentinels->tls.on);
    hf__redis_config_finish(&config);
    refuse("redis-sentinel://s/m?sentinel-ca=/sc", "requires TLS");
    refuse("redis-sentinel://s/m?ca=/c", "rediss-sentinel://");
    refuse("redis-sentinel://s/m?sentinel-tls=maybe", "\"no\" or \"yes\"");
}

static void replica_options_are_parsed(void **state)
{
    (void)state;
    accept("redis://h");
    assert_int_equal(config.replicas, HF__REPLICAS_REPORTED);
    hf__redis_config_finish(&config);
    accept("redis://h?replicas=2");
    assert_int_equal(config.replicas, 2);
    assert_int_equal(config.replicas_timeout_ms, 1000);
    hf__redis_config_finish(&config);
    accept("redis-sentinel://h/m?replicas=1&replicas-timeout=250ms");
    assert_int_equal(config.replicas_timeout_ms, 250);
    hf__redis_config_finish(&config);
    refuse("redis://h?replicas=x", "from 0 to 64");
    refuse("redis://h?replicas=-1", "from 0 to 64");
    refuse("redis://h?replicas=65", "from 0 to 64");
    refuse("redis://h?replicas=", "from 0 to 64");
    refuse("redis://h?replicas=1&replicas-timeout=0", "is a time");
}

static void malformed_urls_are_rejected(void **state)
{
    char many[256] = "redis://h";

    (void)state;
    for (int i = 0; i < 20; i++)
        strcat(many, ",h");
    refuse(many, "more than 16 hosts");
    refuse("redis://h/x", "a number");
    refuse("redis://h/1?db=2", "twice");
    refuse("redis://h/1234567", "a number");
    refuse("redis://h:0", "from 1 to 65535");
    refuse("redis://h:65536", "from 1 to 65535");
    refuse("redis://h:", "from 1 to 65535");
    refuse("redis://h:6379x", "from 1 to 65535");
    refuse("redis://[::1", "closing");
    refuse("redis://[::1]x", "closing");
    refuse("redis://::1:6379", "[::1]:6379");
    refuse("redis://a%20b", "malformed host");
    refuse("redis:foo", "redis://localhost");
    refuse("redis+unix://h/x", "absolute path");
    refuse("redis+unix:", "absolute path");
    refuse("redis://h?client-name=a%20b", "without blanks");
}

static void a_long_socket_path_is_rejected(void **state)
{
    char url[400] = "redis+unix:///";

    (void)state;
    memset(url + strlen(url), 'x', 200);
    refuse(url, "longer than 107 bytes");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_url_has_the_defaults),
        cmocka_unit_test(hosts_ports_and_database_are_parsed),
        cmocka_unit_test(credentials_are_parsed),
        cmocka_unit_test(the_password_comes_from_url_then_file_then_environment),
        cmocka_unit_test(tls_options_are_parsed),
        cmocka_unit_test(lock_options_are_parsed),
        cmocka_unit_test(sentinel_urls_are_parsed),
        cmocka_unit_test(sentinels_inherit_tls_options),
        cmocka_unit_test(replica_options_are_parsed),
        cmocka_unit_test(malformed_urls_are_rejected),
        cmocka_unit_test(a_long_socket_path_is_rejected),
    };

    return cmocka_run_group_tests_name("redis-config", tests, NULL, NULL);
}
