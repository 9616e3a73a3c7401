/* SPDX-License-Identifier: MIT */
/*
 * A read that may be stale proves nothing. Each case has a second server that lacks the newest commits: a standby,
 * alone or behind Pgpool-II, or a Galera node that has paused.
 */
#include <pwd.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/program.h"
#include "lib/proxy.h"
#include "lib/server.h"
#include "stores/sql/once_helpers.h"

#define TOKEN_LEASE_MS 600000

static dbserver behind;

static const char *url_at(int port)
{
    static char url[128];

    snprintf(url, sizeof url,
             server.postgres ? "postgresql://app@127.0.0.1:%d/postgres" : "mysql://app@127.0.0.1:%d/locks", port);
    return url;
}

/* The server must be stopped. Other users can reach the copy's folder. */
static void copy_server(void)
{
    behind = server;
    behind.port = server_port();
    snprintf(behind.url, sizeof behind.url, "%s", url_at(behind.port));
    snprintf(behind.folder, sizeof behind.folder, "%s/behind-%d", dbserver_base_folder(true), behind.port);
    const char *copy[] = {"cp", "-a", server.folder, behind.folder, NULL};
    assert_int_equal(program_wait(program_start((char *const *)copy)), 0);
}

/* Sends every read that decides something. */
static void decide_everything(const char *url)
{
    hf_client *client = db_open(url), *direct = db_open(server.url);
    hf_lock   *writer = must_writer(client, "shared", NULL), *reader = must_reader(client, "shared", NULL);
    char       token[HF_TOKEN_SIZE];
    int64_t    removed;

    complete_name(client, "done", FOR_A_DAY(.tries = 3));
    expect_done(client, "done", FOR_A_DAY(.tries = 3));
    detach_name(direct, "token", TOKEN_LEASE_MS, token);
    release_token(client, token);
    must_hold(direct, "token", 0, 0);
    must_acquire(writer, 20000);
    must_acquire(reader, 20000);
    must_release(writer);
    must_hold(client, "shared", 1, 0);
    assert_status(HF_OK, hf_break(client, "shared", NULL, &removed, NULL));
    assert_int_equal(removed, 1);
    hf_free(writer);
    hf_free(reader);
    must_close(client);
    must_close(direct);
    db_must_work(url, "waited");
}

/* ---- PostgreSQL -------------------------------------------------------------------------------------------------- */

static pid_t pgpool;
static int   pgpool_port;

/* The standby has the tables, and never receives a later commit. */
static int start_standby(void **state)
{
    (void)state;
    must_close(db_open(server.url));
    dbserver_kill(&server);
    copy_server();
    assert_true(server_write_file(behind.folder, "data/standby.signal", ""));
    assert_true(dbserver_restart(&server) && dbserver_restart(&behind));
    return 0;
}

static int stop_pgpool(void **state)
{
    (void)state;
    if (pgpool > 0 && kill(pgpool, SIGINT) == 0) /* it ends its children */
        waitpid(pgpool, NULL, 0);
    pgpool = 0;
    db_do("DELETE FROM holdfast_mark");
    return 0;
}

static int stop_standby(void **state)
{
    (void)state;
    dbserver_end(&behind);
    return 0;
}

static bool pgpool_is_ready(void *arg)
{
    hf_client *client;

    (void)arg;
    return hf_open(&client, url_at(pgpool_port), DB_OPTIONS(), NULL) == HF_OK && hf_close(client, 0) == HF_OK;
}

static bool enter_folder(const void *folder)
{
    return chdir(folder) == 0;
}

/* All reads go to the standby. With a write_function_list, even those with volatile functions do. */
static void start_pgpool(int first_port, int last_port)
{
    const char *const argv[] = {"/usr/sbin/pgpool", "-n", "-f", "pgpool.conf", "-F", "pcp.conf", NULL};
    char              text[1024];
    uid_t             user;
    gid_t             group;

    pgpool_port = server_port();
    snprintf(text, sizeof text,
             "backend_clustering_mode='streaming_replication'\nlisten_addresses='127.0.0.1'\nport=%d\n"
             "pcp_listen_addresses='127.0.0.1'\npcp_port=%d\nsocket_dir='.'\nunix_socket_directories='.'\n"
             "pcp_socket_dir='.'\npid_file_name='pgpool.pid'\nlogdir='.'\npool_passwd=''\nnum_init_children=16\n"
             "sr_check_user='app'\nsr_check_period=0\nload_balance_mode=on\nwrite_function_list='nextval,setval'\n"
             "backend_hostname0='127.0.0.1'\nbackend_port0=%d\nbackend_weight0=%d\n"
             "backend_hostname1='127.0.0.1'\nbackend_port1=%d\nbackend_weight1=%d\n",
             pgpool_port, server_port(), first_port, first_port == behind.port, last_port, last_port == behind.port);
    assert_true(server_write_file(behind.folder, "pgpool.conf", text) &&
                server_write_file(behind.folder, "pcp.conf", ""));
    pgpool = server_spawn(&(server_process){.argv = argv,
                                            .folder = behind.folder,
                                            .user = dbserver_owner(&behind, &user, &group) ? getpwuid(user) : NULL,
                                            .prepare = enter_folder,
                                            .arg = behind.folder});
    if (!server_await(&pgpool, pgpool_is_ready, NULL)) {
        server_print_log(behind.folder);
        fail();
    }
}

/* Pgpool-II closes a connection at a Bind whose Parse it has not seen. The client would hide that by reconnecting. */
static void bind_through_pgpool(void)
{
    char to[32];

    snprintf(to, sizeof to, "127.0.0.1:%d", pgpool_port);
    proxy     *relay = proxy_start(to);
    int        binds = proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "_bound"});
    hf_client *client = db_open(url_at(proxy_port(relay)));
    hf_lock   *lock = must_mutex(client, "bound", NULL);
    for (int i = 0; i < 50; i++) {
        must_acquire(lock, 0);
        must_release(lock);
    }
    assert_true(proxy_hits(relay, binds) >= 50);
    assert_in_range(proxy_get_stats(relay).accepted, 1, 4);
    hf_free(lock);
    must_close(client);
    proxy_end(relay);
}

static void pgpool_sends_no_decision_to_a_standby(void **state)
{
    (void)state;
    start_pgpool(server.port, behind.port);
    decide_everything(url_at(pgpool_port));
}

/* Pgpool-II announces the process id of its last server. If that is the primary, the client sees no pooler. */
static void pgpool_may_pass_for_the_server(void **state)
{
    (void)state;
    start_pgpool(behind.port, server.port);
    decide_everything(url_at(pgpool_port));
    bind_through_pgpool();
}

/* The standby can still be listed. */
static void a_standby_does_not_call_a_token_lost(void **state)
{
    hf_client *client = db_open(behind.url), *direct = db_open(server.url);
    hf_lock   *lock;
    hf_error   err;
    char       token[HF_TOKEN_SIZE];

    (void)state;
    detach_name(direct, "standby", TOKEN_LEASE_MS, token);
    must_hold(client, "standby", 0, 0);
    assert_status_err(HF_EUNREACHABLE, hf_attach(&lock, client, token, NULL, &err), &err);
    assert_non_null(strstr(err.text, "takes writes"));
    assert_status(HF_EUNREACHABLE, hf_break(client, "standby", NULL, NULL, NULL));
    must_close(client);
    must_close(direct);
}

/* ---- MySQL ------------------------------------------------------------------------------------------------------- */

static atomic_int bare_reads;

/* A query's packet has a header of four bytes, and then the command 3. */
static void count_bare_reads(void *arg, int way, const char *bytes, size_t len)
{
    (void)arg;
    bare_reads += way == PROXY_UP && len > 11 && memcmp(bytes + 4, "\3SELECT", 7) == 0;
}

/* A proxy that splits reads from writes would send such a packet to a replica. */
static void no_packet_begins_with_a_read(void **state)
{
    char to[32];

    (void)state;
    snprintf(to, sizeof to, "127.0.0.1:%d", server.port);
    proxy *relay = proxy_start(to);
    proxy_tap(relay, count_bare_reads, NULL);
    decide_everything(url_at(proxy_port(relay)));
    proxy_end(relay);
    assert_int_equal(bare_reads, 0);
}

/* Without a peer, the node begins a cluster. */
static void start_node(dbserver *node, int port, int peer)
{
    char              peers[64] = "--wsrep-cluster-address=gcomm://", transfer[64], options[160];
    const char *const more[] = {"--wsrep-on=ON",
                                "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
                                "--wsrep-node-address=127.0.0.1",
                                "--binlog-format=ROW",
                                "--innodb-autoinc-lock-mode=2",
                                peers,
                                transfer,
                                options,
                                NULL};

    if (peer != 0)
        snprintf(peers, sizeof peers, "--wsrep-cluster-address=gcomm://127.0.0.1:%d", peer);
    snprintf(transfer, sizeof transfer, "--wsrep-sst-receive-address=127.0.0.1:%d", server_port());
    snprintf(options, sizeof options,
             "--wsrep-provider-options=gcache.size=8M;gmcast.listen_addr=tcp://127.0.0.1:%d;ist.recv_addr=127.0.0.1:%d",
             port, server_port());
    dbserver_extra_args = more;
    bool started = dbserver_restart(node);
    dbserver_extra_args = NULL;
    assert_true(started);
}

static void await_behind(const char *sql, const char *expected)
{
    int64_t until_ms = now_ms() + 60000;
    char    text[64] = "";

    while ((!dbserver_sql(&behind, sql, text, sizeof text) || strcmp(text, expected) != 0) && now_ms() < until_ms)
        sleep_ms(50);
    assert_string_equal(text, expected);
}

/* The second node is a copy of the first, so rsync sends it only its position. Under root, rsync writes as "nobody". */
static void start_cluster(void)
{
    char data[PATH_MAX + 8];
    int  port = server_port();

    dbserver_kill(&server);
    start_node(&server, port, 0);
    db_do("SHUTDOWN");
    assert_int_equal(program_wait(server.pid), 0);
    server.pid = 0;
    copy_server();
    snprintf(data, sizeof data, "%s/data", behind.folder);
    assert_true(geteuid() != 0 || (chmod(behind.folder, 0711) == 0 && chmod(data, 0777) == 0));
    start_node(&server, port, 0);
    start_node(&behind, server_port(), port);
    await_behind("SHOW STATUS LIKE 'wsrep_local_state_comment'", "wsrep_local_state_comment\tSynced");
}

/* The node applies no commit while it is locked for a backup. */
static void a_galera_node_catches_up_before_it_reads(void **state)
{
    char token[HF_TOKEN_SIZE];

    (void)state;
    start_cluster();
    hf_client *direct = db_open(server.url), *client = db_open(behind.url);
    pid_t      backup = dbserver_sql_start(&behind, "FLUSH TABLES WITH READ LOCK; SELECT SLEEP(3)");
    await_behind("SELECT COUNT(*) FROM information_schema.processlist WHERE state='User sleep'", "1");
    detach_name(direct, "galera", TOKEN_LEASE_MS, token);
    release_token(client, token);
    must_hold(direct, "galera", 0, 0);
    waitpid(backup, NULL, 0);
    must_close(client);
    must_close(direct);
}

static int stop_cluster(void **state)
{
    (void)state;
    dbserver_end(&behind);
    return 0;
}

static int run_cases(void)
{
    const struct CMUnitTest postgres[] = {cmocka_unit_test_teardown(pgpool_sends_no_decision_to_a_standby, stop_pgpool),
                                          cmocka_unit_test_teardown(pgpool_may_pass_for_the_server, stop_pgpool),
                                          cmocka_unit_test(a_standby_does_not_call_a_token_lost)};
    const struct CMUnitTest mysql[] = {cmocka_unit_test(no_packet_begins_with_a_read),
                                       cmocka_unit_test(a_galera_node_catches_up_before_it_reads)};

    return server.postgres ? cmocka_run_group_tests_name("a standby", postgres, start_standby, stop_standby)
                           : cmocka_run_group_tests_name("replicas", mysql, NULL, stop_cluster);
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
