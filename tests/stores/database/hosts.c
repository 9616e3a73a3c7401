/* SPDX-License-Identifier: MIT */
/*
 * Connecting to a database server: silent hosts, stalled name resolution, and passwords that change under an open
 * client. This program resolves the names in ".test" itself.
 */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/proxy.h"

#define STALLS_MS 30000

/* ---- Names ------------------------------------------------------------------------------------------------------- */

typedef int resolver(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static atomic_int  stalled; /* lookups that are stalled now */
static atomic_bool stalls;  /* the name servers are silent */

/* Overrides the C library's function. "two.test" is 127.0.0.2 and then 127.0.0.1. "one.test" is 127.0.0.1, and so is
 * "slow.test" after a delay. "unknown.test" does not exist. */
__attribute__((visibility("default"))) int getaddrinfo(const char *node, const char *service,
                                                       const struct addrinfo *hints, struct addrinfo **list)
{
    static resolver *real;
    struct addrinfo *other;
    int              error;

    if (real == NULL) {
        void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
        memcpy(&real, &symbol, sizeof real);
    }
    if (node == NULL || strstr(node, ".test") == NULL)
        return real(node, service, hints, list);
    if (strcmp(node, "unknown.test") == 0 || (hints != NULL && (hints->ai_flags & AI_NUMERICHOST)))
        return EAI_NONAME;
    stalled++;
    for (int64_t until_ms = now_ms() + STALLS_MS; stalls && now_ms() < until_ms;)
        sleep_ms(20);
    stalled--;
    if (stalls)
        return EAI_AGAIN;
    if (strcmp(node, "slow.test") == 0)
        sleep_ms(300);
    if (strcmp(node, "two.test") != 0)
        return real("127.0.0.1", service, hints, list);
    error = real("127.0.0.2", service, hints, list);
    if (error == 0 && real("127.0.0.1", service, hints, &other) == 0) {
        struct addrinfo *last = *list;
        while (last->ai_next != NULL)
            last = last->ai_next;
        last->ai_next = other;
    }
    return error;
}

static void await_stalled_lookup(void)
{
    for (int64_t until_ms = now_ms() + STALLS_MS; stalled == 0; sleep_ms(5))
        assert_true(now_ms() < until_ms);
}

static const char *url_at(const char *hosts, const char *more)
{
    static char url[256];

    snprintf(url, sizeof url, server.postgres ? "postgresql://app@%s/postgres%s" : "mysql://app@%s/locks%s", hosts,
             more);
    return url;
}

static const char *at_port(const char *host, int port)
{
    static char text[4][64];
    static int  next;
    char       *at = text[next++ % 4];

    snprintf(at, sizeof text[0], "%s:%d", host, port);
    return at;
}

/* MySQL's client library would silently ignore socket= beside another host or a port. */
static void a_socket_beside_another_host_is_invalid(void **state)
{
    const char *hosts[] = {"unknown.test", at_port("127.0.0.1", server.port), at_port("localhost", server.port)};
    hf_client  *client;

    (void)state;
    for (size_t i = 0; !server.postgres && i < sizeof hosts / sizeof hosts[0]; i++)
        assert_status(HF_EINVALID, hf_open(&client, url_at(hosts[i], "?socket=server.sock"), NULL, NULL));
}

/* ---- Silent hosts ------------------------------------------------------------------------------------------------ */

/* Opens a socket that accepts connections and never replies. */
static int silent_at(const char *address, int port)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    int                fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(inet_pton(AF_INET, address, &at.sin_addr), 1);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(fd, 100), 0);
    return fd;
}

static void a_silent_address_is_skipped(void **state)
{
    int        fd = silent_at("127.0.0.2", server.port);
    hf_client *client;
    hf_error   err;
    int        status = hf_open(&client, url_at(at_port("two.test", server.port), ""),
                                HF_CLIENT_OPTIONS(.server_timeout_ms = 6000), &err);

    (void)state;
    assert_status_err(HF_OK, status, &err);
    hf_lock *lock = must_mutex(client, "hosts", NULL);
    must_acquire(lock, HF_NOWAIT);
    assert_true(dbserver_cut(&server));
    must_release(lock);
    hf_free(lock);
    must_close(client);
    close(fd);
}

/* When its host goes silent, a client reconnects to the other one. */
static void an_open_client_leaves_a_silent_host(void **state)
{
    char       hosts[128];
    proxy     *first = proxy_start(at_port("127.0.0.1", server.port));
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;

    (void)state;
    if (!server.postgres) { /* a MySQL URL has one host */
        proxy_end(first);
        return;
    }
    snprintf(hosts, sizeof hosts, "%s,%s", at_port("127.0.0.1", proxy_port(first)), at_port("127.0.0.1", server.port));
    assert_status_err(
        HF_OK, hf_open(&client, url_at(hosts, "?sslmode=disable"), HF_CLIENT_OPTIONS(.server_timeout_ms = 6000), &err),
        &err);
    lock = must_mutex(client, "hosts", NULL);
    must_acquire(lock, HF_NOWAIT);
    proxy_add(first, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    proxy_drop(first, PROXY_RST);
    must_release(lock);
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    proxy_end(first);
}

static void tls_options_that_ask_for_nothing_are_accepted(void **state)
{
    const char *query = server.postgres ? "?sslmode=disable&sslsni=1&sslcert=&sslkey=&sslrootcert="
                                        : "?tls=no&tls_ca=&tls_cert=&tls_key=";

    (void)state;
    db_must_work(url_at(at_port("127.0.0.1", server.port), query), "plain");
}

static void connect_timeout_is_honoured(void **state)
{
    proxy      *silent = proxy_start(at_port("127.0.0.1", server.port));
    const char *url = url_at(at_port("127.0.0.1", proxy_port(silent)), "?connect_timeout=1");
    hf_client  *client;
    int64_t     from_ms = now_ms();

    (void)state;
    proxy_add(silent, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    assert_status(HF_EUNREACHABLE, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 30000), NULL));
    assert_true(now_ms() - from_ms < 20000);
    proxy_end(silent);
}

/* ---- Idle connections -------------------------------------------------------------------------------------------- */

static int option_of(int fd, int level, int option)
{
    int       value = -1;
    socklen_t size = sizeof value;

    return getsockopt(fd, level, option, &value, &size) == 0 ? value : -1;
}

/* A firewall silently drops a connection that is idle for minutes, and the next request would time out. */
static void connections_use_short_keepalives(void **state)
{
    hf_client *client = db_open(url_at(at_port("127.0.0.1", server.port), ""));
    int        count = 0;

    (void)state;
    for (int fd = 3; fd < 1024; fd++) {
        struct sockaddr_in peer = {.sin_family = AF_UNSPEC};
        socklen_t          size = sizeof peer;
        if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0 || peer.sin_family != AF_INET ||
            ntohs(peer.sin_port) != server.port)
            continue;
        count++;
        assert_int_equal(option_of(fd, SOL_SOCKET, SO_KEEPALIVE), 1);
        assert_true(option_of(fd, IPPROTO_TCP, TCP_KEEPIDLE) <= 30);
    }
    assert_true(count > 0);
    must_close(client);
}

/* ---- Silent name servers ----------------------------------------------------------------------------------------- */

static void a_release_does_not_wait_for_name_servers(void **state)
{
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;
    int64_t    from;

    (void)state;
    assert_status_err(HF_OK,
                      hf_open(&client, url_at(at_port("one.test", server.port), ""),
                              HF_CLIENT_OPTIONS(.server_timeout_ms = 2500), &err),
                      &err);
    lock = must_mutex(client, "names", NULL);
    must_acquire(lock, HF_NOWAIT);
    stalls = true;
    assert_true(dbserver_cut(&server));
    from = now_ms();
    hf_release(lock, NULL);
    assert_true(now_ms() - from < STALLS_MS / 2);
    from = now_ms();
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, &err));
    assert_non_null(strstr(err.text, "one.test"));
    assert_true(now_ms() - from < STALLS_MS / 2);
    stalls = false;
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void *open_one(void *arg)
{
    hf_client *client;

    if (hf_open(&client, arg, HF_CLIENT_OPTIONS(.server_timeout_ms = 2000), NULL) == HF_OK)
        hf_close(client, 0);
    return NULL;
}

/* The process forks while another thread is resolving a name. */
static void a_fork_does_not_wait_for_name_servers(void **state)
{
    pthread_t thread;
    int64_t   from;
    pid_t     pid;

    (void)state;
    stalls = true;
    assert_int_equal(pthread_create(&thread, NULL, open_one, (void *)url_at(at_port("one.test", server.port), "")), 0);
    await_stalled_lookup();
    from = now_ms();
    pid = fork();
    if (pid == 0)
        _exit(0);
    assert_true(now_ms() - from < STALLS_MS / 2);
    assert_int_equal(waitpid(pid, NULL, 0), pid);
    pthread_join(thread, NULL);
    stalls = false;
}

#define AT_ONCE 24

static void *open_slowly(void *arg)
{
    hf_client *client;

    if (hf_open(&client, arg, HF_CLIENT_OPTIONS(.server_timeout_ms = 30000), NULL) != HF_OK)
        return thread_error("not opened");
    hf_close(client, 0);
    return NULL;
}

/* There are more lookups than resolver threads, so some must queue. */
static void many_clients_are_opened_at_once(void **state)
{
    const char *url = url_at(at_port("slow.test", server.port), "");
    pthread_t   threads[AT_ONCE];
    int         failed = 0;

    (void)state;
    for (int i = 0; i < AT_ONCE; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, open_slowly, (void *)url), 0);
    for (int i = 0; i < AT_ONCE; i++) {
        void *error;
        pthread_join(threads[i], &error);
        failed += error != NULL;
    }
    assert_int_equal(failed, 0);
}

/* The child does not inherit the resolver threads that were busy at the fork. */
static void a_child_of_a_fork_looks_names_up(void **state)
{
    const char *url = url_at(at_port("one.test", server.port), "");
    pthread_t   threads[AT_ONCE];
    pid_t       pid;
    int         how;

    (void)state;
    stalls = true;
    for (int i = 0; i < AT_ONCE; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, open_one, (void *)url), 0);
    await_stalled_lookup();
    sleep_ms(500); /* lets the other lookups occupy all resolver threads */
    pid = fork();
    if (pid == 0) {
        stalls = false;
        _exit(open_slowly((void *)url) != NULL);
    }
    assert_int_equal(waitpid(pid, &how, 0), pid);
    for (int i = 0; i < AT_ONCE; i++)
        pthread_join(threads[i], NULL);
    stalls = false;
    assert_true(WIFEXITED(how));
    assert_int_equal(WEXITSTATUS(how), 0);
}

/* ---- Passwords --------------------------------------------------------------------------------------------------- */

#define TOKEN_LENGTH 1500 /* the length of some cloud providers' tokens */

static void password_write(const char *before, const char *password, const char *after)
{
    FILE *file = fopen("password", "we");

    assert_non_null(file);
    assert_int_equal(fchmod(fileno(file), 0600), 0); /* libpq requires this mode */
    fprintf(file, "%s%s%s%s\n", before, server.postgres ? "*:*:*:changing:" : "", password, after);
    assert_int_equal(fclose(file), 0);
}

static void password_set(const char *password)
{
    char sql[TOKEN_LENGTH + 100];

    snprintf(sql, sizeof sql,
             server.postgres ? "ALTER ROLE changing PASSWORD '%s'" : "ALTER USER changing@'%%' IDENTIFIED BY '%s'",
             password);
    db_do(sql);
}

static const char *password_url(void)
{
    char here[2000], more[2100];

    assert_non_null(getcwd(here, sizeof here));
    snprintf(more, sizeof more, server.postgres ? "?passfile=%s/password" : "?password_file=%s/password", here);
    return db_url("changing", server.postgres ? "postgres" : "locks", more);
}

static int changing_user(void **state)
{
    char  path[PATH_MAX + 32];
    FILE *file;

    (void)state;
    if (!server.postgres) {
        db_do("CREATE USER changing@'%'; GRANT ALL ON locks.* TO changing@'%'");
        return 0;
    }
    db_do("CREATE ROLE changing LOGIN SUPERUSER");
    snprintf(path, sizeof path, "%s/data/pg_hba.conf", server.folder);
    file = fopen(path, "we");
    if (file == NULL)
        return -1;
    fputs("host all changing all scram-sha-256\nhost all all all trust\n", file);
    fclose(file);
    return dbserver_reload(&server) ? 0 : -1;
}

/* The server gets the new password shortly before the file does, and all sessions are cut. */
static void a_changed_password_ends_no_lock(void **state)
{
    char       token[TOKEN_LENGTH + 1] = "";
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;

    (void)state;
    memset(token, 'x', TOKEN_LENGTH);
    password_set("first");
    password_write("", "first", "");
    sleep_ms(300); /* the server has read its rules */
    assert_status_err(HF_OK, hf_open(&client, password_url(), DB_OPTIONS(.watchdog_ms = 6000), &err), &err);
    lock = must_mutex(client, "password", NULL);
    must_acquire(lock, HF_NOWAIT);
    password_set(token);
    assert_true(dbserver_cut(&server));
    sleep_ms(1000);
    password_write("", token, "");
    sleep_ms(5500); /* more than a lease has passed since the cut */
    assert_true(hf_left(lock) > 0);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* Editors add characters that the user cannot see. */
static void invisible_characters_in_a_password_file_are_reported(void **state)
{
    static const char *const flaws[][3] = {{"", " ", "space"}, {" ", "", "space"}};

    (void)state;
    password_set("second");
    for (size_t i = 0; !server.postgres && i < sizeof flaws / sizeof flaws[0]; i++) {
        hf_client *client;
        hf_error   err;
        password_write(flaws[i][0], "second", flaws[i][1]);
        assert_status_err(HF_EREFUSED, hf_open(&client, password_url(), DB_OPTIONS(), &err), &err);
        assert_non_null(strstr(err.text, flaws[i][2]));
    }
    password_write(server.postgres ? "" : "\xef\xbb\xbf", "second", "\r\n"); /* libpq reads its passfile itself */
    db_must_work(password_url(), "password");
}

static void a_missing_password_is_refused(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    password_set("unknown");
    const char *url = db_url("changing", server.postgres ? "postgres" : "locks", "");
    assert_status_err(HF_EREFUSED, hf_open(&client, url, DB_OPTIONS(), &err), &err);
    assert_non_null(strstr(err.text, server.postgres ? "password-file=" : "password"));
}

/* As from a shell: password_file=/dev/fd/63. A pipe gives its password once, and the client connects more than once. */
static void a_password_can_come_from_a_pipe(void **state)
{
    char       more[64];
    int        ends[2];
    hf_client *client;
    hf_lock   *lock;

    (void)state;
    if (server.postgres) /* libpq takes files only */
        return;
    password_set("third");
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], "third\n", 6), 6);
    close(ends[1]);
    snprintf(more, sizeof more, "?password_file=/dev/fd/%d", ends[0]);
    client = db_open(db_url("changing", "locks", more));
    assert_true(dbserver_cut(&server));
    lock = must_mutex(client, "pipe", NULL);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    close(ends[0]);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_socket_beside_another_host_is_invalid),
        cmocka_unit_test(a_silent_address_is_skipped),
        cmocka_unit_test(an_open_client_leaves_a_silent_host),
        cmocka_unit_test(tls_options_that_ask_for_nothing_are_accepted),
        cmocka_unit_test(connect_timeout_is_honoured),
        cmocka_unit_test(connections_use_short_keepalives),
        cmocka_unit_test(a_release_does_not_wait_for_name_servers),
        cmocka_unit_test(a_fork_does_not_wait_for_name_servers),
        cmocka_unit_test(many_clients_are_opened_at_once),
        cmocka_unit_test(a_child_of_a_fork_looks_names_up),
        cmocka_unit_test(a_changed_password_ends_no_lock),
        cmocka_unit_test(invisible_characters_in_a_password_file_are_reported),
        cmocka_unit_test(a_missing_password_is_refused),
        cmocka_unit_test(a_password_can_come_from_a_pipe),
    };

    return cmocka_run_group_tests_name("hosts", tests, changing_user, NULL);
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
