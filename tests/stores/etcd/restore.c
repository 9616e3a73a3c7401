/* SPDX-License-Identifier: MIT */
/* test_etcd-restore HOLDFAST: follows the recipes of docs/operation/restore.md with the command. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/server.h"

/* A resource that checks plain fences, a guarded file, and a job that fails if it runs again. */
#define FENCED "run -w 60 ledger -c '[ $HOLDFAST_FENCE -gt $(cat fence) ] && echo $HOLDFAST_FENCE >fence'"
#define GUARDED "run -w 60 ledger -- \"$HF\" guard replace ledger -- echo entry"
#define JOB(name) "once -w 60 --keep 7d " name " -- mkdir " name

static etcd_server server;

static int holdfast(const char *words)
{
    char command[500];

    snprintf(command, sizeof command, "\"$HF\" %s", words);
    int status = system(command);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void use_etcd(const char *path)
{
    char url[100];

    snprintf(url, sizeof url, "etcd://%s/%s", server.address, path);
    setenv("HOLDFAST_STORE", url, 1);
}

static void assert_resources_accept(void)
{
    assert_int_equal(holdfast(FENCED), 0);
    assert_int_equal(holdfast(GUARDED), 0);
}

static void assert_resources_refuse(void)
{
    assert_int_equal(holdfast(FENCED), 1);
    assert_int_equal(holdfast(GUARDED), 79);
    WAIT_UNTIL(holdfast(GUARDED " 2>&1 | grep 'fences fell'") == 0);
}

static void a_move_from_sqlite(void **state)
{
    (void)state;
    setenv("HOLDFAST_STORE", "sqlite:locks.db", 1);
    assert_true(server_write_file(".", "fence", "0"));
    assert_resources_accept();
    assert_int_equal(holdfast(JOB("invoices")), 0);
    assert_int_equal(holdfast("lock --lease 2h deploy >token"), 0);
    assert_int_equal(holdfast("ls | grep invoices"), 0);

    use_etcd("jobs");
    assert_resources_refuse();
    use_etcd("jobs?epoch=1");
    assert_resources_accept();
    assert_int_equal(holdfast("once -w 60 --keep 7d invoices -- true"), 0);
    assert_int_equal(holdfast(JOB("invoices")), 0);
    assert_int_equal(holdfast("renew $(cat token)"), 79);

    setenv("HOLDFAST_STORE", "sqlite:locks.db", 1);
    assert_int_equal(holdfast(FENCED), 1);
    assert_int_equal(holdfast(GUARDED), 79);
}

/* From etcd 3.6 on, only etcdutl restores. */
static void restore_snapshot(void)
{
    char command[400];

    server_kill(&server.pid);
    remove_tree("data");
    snprintf(command, sizeof command,
             "name=m%d peer=http://127.0.0.1:%d; \"$(command -v etcdutl || echo etcdctl)\" snapshot restore snapshot "
             "--data-dir data --name $name --initial-cluster $name=$peer --initial-advertise-peer-urls $peer",
             server.port, server.peer_port);
    assert_int_equal(system(command), 0);
    etcd_launch(&server);
    assert_true(etcd_await(&server));
}

static void a_restore_from_a_snapshot(void **state)
{
    (void)state;
    use_etcd("jobs?epoch=1");
    assert_true(server_write_file(".", "fence", "0"));
    assert_int_equal(holdfast("lock -w 60 --lease 2h deploy >token"), 0);
    assert_int_equal(holdfast(JOB("before")), 0);
    assert_non_null(etcdctl(&server, "snapshot save snapshot"));
    assert_int_equal(holdfast("unlock $(cat token)"), 0);
    assert_int_equal(holdfast(JOB("after")), 0);
    for (int i = 0; i < 5; i++)
        assert_resources_accept();

    restore_snapshot();
    assert_resources_refuse();
    use_etcd("jobs?epoch=2");
    assert_resources_accept();
    assert_int_equal(holdfast("renew $(cat token)"), 79);
    assert_int_equal(holdfast("run -n deploy -- true"), 75);
    assert_int_equal(holdfast("break --yes deploy"), 0);
    assert_int_equal(holdfast("run -w 60 deploy -- true"), 0);
    assert_int_equal(holdfast(JOB("before")), 0);
    assert_int_equal(holdfast(JOB("after")), 1);
    assert_int_equal(holdfast("once -w 60 --keep 7d after -- true"), 0);
    assert_int_equal(holdfast(JOB("after")), 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        CASE(a_move_from_sqlite),
        CASE(a_restore_from_a_snapshot),
    };

    if (argc != 2 || !etcd_start(&server, ".", &(etcd_setup){0}))
        return 2;
    setenv("HF", argv[1], 1);
    int failed = chdir(server.folder) == 0 ? cmocka_run_group_tests(tests, NULL, NULL) : 2;

    etcd_end(&server);
    return failed;
}
