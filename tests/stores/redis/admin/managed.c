/* SPDX-License-Identifier: MIT */
/* Imitations of the services of docs/stores/managed.md that Holdfast can recognize. */
#include <stdio.h>
#include <string.h>

#include "stores/redis/fixture.h"

static bool keep_finding(const hf_finding *finding, void *arg)
{
    hf_finding *kept = arg;

    if (strcmp(finding->topic, kept->topic) == 0)
        *kept = *finding;
    return true;
}

/* The doctor's last finding on this topic. Its text is "" if there is none. */
static hf_finding finding_on(hf_client *client, const char *topic)
{
    hf_finding kept = {.severity = HF_FINE};
    hf_error   err;

    snprintf(kept.topic, sizeof kept.topic, "%s", topic);
    assert_status_err(HF_OK, hf_check(client, keep_finding, &kept, &err), &err);
    return kept;
}

static void scripts_that_may_not_call_time_grant_nothing(void **state)
{
    hf_client *client = must_open();
    hf_lock   *lock = must_mutex(client, "job", NULL);

    (void)state;
    redis_do(server, "ACL SETUSER default -time");
    int        status = hf_acquire(lock, HF_NOWAIT, NULL, NULL);
    hf_finding trial = finding_on(client, "trial write");
    redis_do(server, "ACL SETUSER default +time");
    assert_status(HF_EREFUSED, status);
    assert_int_equal(trial.severity, HF_DANGER);
    assert_non_null(strstr(trial.text, "may not call TIME"));
    hf_free(lock);
    must_close(client);
}

/* The proxy replaces a command of the doctor with one that makes the server echo the text of another product. */
static int severity_if_it_says(const char *command, const char *text)
{
    hf_client *client = open_proxied();
    char       echo[200];
    int        len = snprintf(echo, sizeof echo, "*2\r\n$4\r\nECHO\r\n$%zu\r\n%s\r\n", strlen(text), text);
    proxy_rule rule = {.way = PROXY_UP, .what = PROXY_REPLACE, .match = command, .with = echo, .with_len = (size_t)len};
    int        severity;

    assert_string_equal(finding_on(client, "writers").text, "");
    proxy_add(server_proxy, &rule);
    severity = finding_on(client, "writers").severity;
    proxy_clear(server_proxy);
    must_close(client);
    return severity;
}

static void upstash_gets_a_note(void **state)
{
    static const char info[] = "*1\r\n$4\r\nINFO\r\n";

    (void)state;
    assert_int_equal(severity_if_it_says(info, "# Server\r\nupstash_version:1.13.3\r\n"), HF_NOTABLE);
}

/* Twemproxy closes the connection at the first command that it does not know. */
static void a_proxy_that_closes_the_connection_is_named(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = "CLIENT"});
    int status = hf_open(&client, proxied_url(), nullptr, &err);
    proxy_clear(server_proxy);
    assert_status(HF_EUNREACHABLE, status);
    assert_non_null(strstr(err.text, "if it is a proxy such as Twemproxy, connect to the server itself"));
    assert_non_null(strstr(err.text, "if the port uses TLS, write rediss://"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {fixture_test(scripts_that_may_not_call_time_grant_nothing),
                                       fixture_test(upstash_gets_a_note),
                                       fixture_test(a_proxy_that_closes_the_connection_is_named)};

    return cmocka_run_group_tests(tests, fixture_start, fixture_stop);
}
