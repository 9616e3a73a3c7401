/* SPDX-License-Identifier: MIT */
/* Pasted Redis URLs. The servers have a password, and a certificate for 127.0.0.1 or for another name. */
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "lib/certs.h"
#include "lib/redis_server.h"
#include "table.h"

#define LOGIN ":" SECRET "%2F%2B%26=@"
#define PASSWORD SECRET "/+&="
#define PLAIN "redis://" LOGIN "<host>"
#define MISNAMED "redis://" LOGIN "<host2>"
#define REDLOCK "redlock://" LOGIN "<host>,<host2>,<host3>?durable=yes"

static const url_row rows[] = {
    {"Heroku", "rediss://" LOGIN "<tls>?ssl_cert_reqs=none", PLAIN, "TLS without verification"},
    {"Heroku", "rediss://" LOGIN "<tls>", NULL, "tls-verify=none"},
    {"Celery", "rediss://" LOGIN "<tls>/0?ssl_cert_reqs=CERT_REQUIRED&ssl_ca_certs=<ca>", PLAIN, "name verified"},
    {"Celery", "rediss://" LOGIN "<tls>/0?ssl_cert_reqs=CERT_REQUIRED", NULL, "not trusted"},
    {"Celery", "rediss://" LOGIN "<tls>?ssl_cert_reqs=CERT_NONE&ssl_ca_certs=<other-ca>", NULL, "not trusted"},
    {"Celery", "redis+socket://" LOGIN "<socket>?virtual_host=2", PLAIN "/2"},
    {"redis-py", "unix://" LOGIN "<socket>?db=2", PLAIN "/2"},
    {"redis-py", PLAIN "/1?socket_timeout=5&socket_connect_timeout=0.5&decode_responses=True&protocol=3", PLAIN "/1"},
    {"redis-py", "rediss://" LOGIN "<tls>?ssl_cert_reqs=none&ssl_check_hostname=False", PLAIN},
    {"redis-py", "rediss://" LOGIN "<tls2>?ssl_ca_certs=<ca>&ssl_check_hostname=False", MISNAMED,
     "without the server's name"},
    {"redis-py", "rediss://" LOGIN "<tls2>?ssl_ca_certs=<ca>", NULL, "127.0.0.1"},
    {"redis-py", "redis://<host>?username=default&password=" SECRET "/+%26=", PLAIN},
    {"redis-py", "redis://<host>?password=a&" SECRET, NULL, "%26"},
    {"redis-py", PLAIN "?ssl_cert_reqs=none", NULL, "rediss://"},
    {"redis-py", PLAIN "?ssl_min_version=772", NULL, "knows no option \"ssl_min_version\""},
    {"Django", PLAIN "/1?client_class=django_redis.client.DefaultClient", PLAIN "/1"},
    {"Django", PLAIN "/1?key_prefix=app", NULL, "prefix="},
    {"ioredis", "redis://default" LOGIN "<host>?family=0&connectTimeout=10000", PLAIN},
    {"ioredis", PLAIN "?keyPrefix=app:", NULL, "prefix="},
    {"Valkey", "valkey://" LOGIN "<host>/3", PLAIN "/3"},
    {"Valkey", "valkeys://" LOGIN "<tls>?ca=<ca>", PLAIN},
    {"Azure", "<tls>,password=" PASSWORD ",ssl=True,abortConnect=False,ca=<ca>", PLAIN},
    {"Azure", "<tls>,password=" PASSWORD ",ssl=True,abortConnect=False", NULL, "not trusted"},
    {"Azure", "\"<host>, Password=" PASSWORD ", ssl=False, defaultDatabase=4\"", PLAIN "/4"},
    {"Azure", "<host>,password=" PASSWORD ",serviceName=main", NULL, "redis-sentinel://"},
    {".env", "\"" PLAIN "/5\"\r", PLAIN "/5"},
    {"Holdfast", "redis://<host>?password_file=<password-file>&news=no&fair-wait=PT10S", PLAIN},
    {"Holdfast", "REDIS://" LOGIN "<tls>?tls=on&tls_ca=<ca>&ca=<ca>&fence-keep=1w", PLAIN},
    {"Holdfast", PLAIN "?fair-wait=600", NULL, "with its unit"},
    {"Holdfast", PLAIN "?news=off&news=on", NULL, "different values"},
    {"Holdfast", PLAIN "?prefix=a:&prefix=b:", NULL, "different values"},
    {"Holdfast", PLAIN "?password=other", NULL, "remove one"},
    {"Holdfast", PLAIN "?hand-over=off", NULL, "knows no option"},
    {"Holdfast", PLAIN "?tls=no&tls=yes", NULL, "different values"},
    {"Holdfast", PLAIN "?db=1&database=2", NULL, "contradict"},
    {"Holdfast", "rediss://" LOGIN "<tls>?ssl=false", NULL, "contradicts rediss://"},
    {"Holdfast", "redis://default" LOGIN "<host>?user=other", NULL, "remove one"},
    {"Holdfast", "redis+unix://" LOGIN "<socket>?tls=yes", NULL, "no TLS"},
    {"Holdfast",
     "redlock://" LOGIN "<tls>,<tls2>,<tls3>?durable=true&tls=yes&tls-verify=ca&ssl_ca=<ca>&max-lease=1m30s", REDLOCK},
    {"Holdfast", REDLOCK "&ssl_ca=<ca>", NULL, "requires TLS"},
    {"Holdfast", PLAIN "?connect-timeout=5s", NULL, "only for MySQL and PostgreSQL"},
    {"Holdfast", "rediss://" LOGIN "<tls>?ca=missing.pem", NULL, "No such file"},
    {"Holdfast", "rediss://" LOGIN "<tls>?ca=<ca>&cert=<ca>", NULL, "set key="},
    {"mistyped", "redis://<host>?db=1;password=" SECRET, NULL, "separate them with '&'"},
    {"mistyped", "redis://<host>&password=" SECRET, NULL, "separate them with '&'"},
    {NULL},
};

static redis_server *start(const char *cert, const char *key, const char *host, const char *tls_host)
{
    const char *const args[] = {"--tls-cert-file",
                                certs_path(cert),
                                "--tls-key-file",
                                certs_path(key),
                                "--tls-auth-clients",
                                "no",
                                "--requirepass",
                                PASSWORD,
                                NULL};
    redis_server     *server = redis_start(&(redis_setup){.password = PASSWORD, .tls = true, .args = args});

    table_define(host, "%s", redis_upstream(server));
    table_define(tls_host, "127.0.0.1:%d", redis_tls_port(server));
    return server;
}

static void pasted_urls_work_or_say_why_not(void **state)
{
    redis_server *servers[] = {start("good.pem", "good.key", "<host>", "<tls>"),
                               start("wronghost.pem", "wronghost.key", "<host2>", "<tls2>"),
                               start("good.pem", "good.key", "<host3>", "<tls3>")};
    FILE         *file = fopen("password", "we");

    (void)state;
    assert_non_null(file);
    fputs(PASSWORD "\n", file);
    assert_int_equal(fclose(file), 0);
    table_define("<password-file>", "password");
    table_define("<socket>", "%s", redis_socket(servers[0]));
    table_define("<ca>", "%s", certs_path("ca.pem"));
    table_define("<other-ca>", "%s", certs_path("other.pem"));
    table_run(rows);
    unlink("password");
    for (size_t i = 0; i < sizeof servers / sizeof servers[0]; i++)
        redis_end(servers[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pasted_urls_work_or_say_why_not)};
    char                    here[PATH_MAX];
    int                     failed;

    if (getcwd(here, sizeof here) == NULL)
        return 3;
    certs_create(here);
    failed = cmocka_run_group_tests_name("pasted-urls-redis", tests, NULL, NULL);
    certs_remove();
    return failed;
}
