/* SPDX-License-Identifier: MIT */
/* Three members: a leader that dies, stops or stalls, and a member without a quorum. */
#include <signal.h>
#include <stdio.h>

#include "fixture.h"
#include "lib/loop_disk.h"
#include "lib/server.h"

#define MEMBERS ETCD_CLUSTER_SIZE
#define SKIPPED 77
#define SHORT_SESSION "?session=6s"
#define OVERDUE_MS 12000 /* two short sessions */

enum { LEASE_ID = 1, LEASE_TTL = 3 };

static etcd_server members[MEMBERS], *leader, *follower, *third;
static loop_disk   disk; /* of members[0] */

static bool find_leader(void)
{
    for (int i = 0; i < MEMBERS; i++) {
        leader = &members[i];
        follower = &members[(i + 1) % MEMBERS];
        third = &members[(i + 2) % MEMBERS];
        if (etcd_leads(leader))
            return true;
    }
    return false;
}

static void heal(void)
{
    loop_disk_thaw(&disk);
    for (int i = 0; i < MEMBERS; i++) {
        etcd_signal(&members[i], SIGCONT);
        if (members[i].pid == 0)
            etcd_launch(&members[i]);
    }
    for (int i = 0; i < MEMBERS; i++)
        assert_true(etcd_await(&members[i]));
    WAIT_UNTIL(find_leader());
}

static hf_client *open_all(void)
{
    return open_url(WAIT_MS, "etcd://%s,%s,%s" QUIET, leader->address, follower->address, third->address);
}

static void doctor_warns_of_a_defective_version_and_of_two_clusters(void **state)
{
    etcd_server stranger;

    (void)state;
    heal();
    const char *findings = findings_of(open_all());
    assert_contains(findings, "fine members: 3");
    assert_int_equal(strstr(findings, "danger version") != NULL, etcd_has_stale_leader_defect(leader));
    assert_null(strstr(findings, "danger cluster"));
    assert_true(etcd_start(&stranger, ".", &(etcd_setup){0}));
    assert_contains(findings_of(open_url(WAIT_MS, "etcd://%s,%s", leader->address, stranger.address)),
                    "danger cluster");
    etcd_end(&stranger);
}

static void only_a_dead_holder_loses_its_lock_with_the_leader(void **state)
{
    acquirer waiter;

    (void)state;
    heal();
    hf_client *client = open_all();
    hf_lock   *holder = held_mutex(client, "survives");
    hf_lock   *dead = held_mutex(open_url(WAIT_MS, "etcd://%s?session=3s", leader->address), "dies");
    start_waiter(&waiter, open_all(), "survives", 1);
    server_kill(&leader->pid);
    assert_status(HF_OK, hf_renew(holder, 0, NULL));
    must_release(holder);
    assert_enters(&waiter);
    held_mutex(client, "dies");
    assert_int_equal(hf_left(dead), 0);
}

/* The follower forwards the attempt to the stopped leader, which may execute it when it continues. */
static void an_attempt_in_a_stopped_leader_leaves_no_key(void **state)
{
    hf_snapshot stats = {.size = sizeof stats};

    (void)state;
    heal();
    hf_client *client = open_url(2000, "etcd://%s" QUIET, follower->address), *moving = open_all();
    hf_lock   *lock = mutex_of(client, "ghost");
    etcd_signal(leader, SIGSTOP);
    if (hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK)
        hf_release(lock, NULL);
    WAIT_UNTIL(hf_stats(client, &stats) == HF_OK && stats.undelivered == 0);
    held_mutex(moving, "through the next host");
    heal();
    must_acquire(mutex_of(moving, "ghost"), HF_NOWAIT);
}

static void a_member_without_a_quorum_confirms_nothing(void **state)
{
    hf_snapshot stats = {.size = sizeof stats};
    acquirer    waiter;

    (void)state;
    heal();
    hf_client *waiting = open_url(5000, "etcd://%s" QUIET, leader->address);
    hf_lock   *holder = held_mutex(open_url(1000, "etcd://%s" QUIET, leader->address), "alone");
    start_waiter(&waiter, waiting, "alone", 1);
    etcd_signal(follower, SIGSTOP);
    etcd_signal(third, SIGSTOP);
    assert_status(HF_EUNREACHABLE, hf_renew(holder, 0, NULL));
    WAIT_UNTIL(hf_stats(waiting, &stats) == HF_OK && stats.unanswered == 1); /* its watch has not stayed silent */
    heal();
    hf_release(holder, NULL);
    assert_enters(&waiter);
}

static bool keepalive_is_confirmed(const etcd_server *member, int64_t lease)
{
    hf__buffer request = {0};

    hf__pb_add_int(&request, LEASE_ID, lease);
    return hf__pb_int(raw_call(member, "Lease/LeaseKeepAlive", &request, 500), LEASE_TTL) > 0;
}

static void revoke_lease(const etcd_server *member, int64_t lease)
{
    hf__buffer request = {0};

    hf__pb_add_int(&request, LEASE_ID, lease);
    raw_call(member, "Lease/LeaseRevoke", &request, 500);
}

/* Returns whether members[0] leads. If not, asks the leader to step down for it. */
static bool promote_first_member(void)
{
    enum { HEADER = 1, MEMBER_ID = 2, TARGET_ID = 1 };
    hf__buffer request = {0};

    if (!find_leader())
        return false;
    if (leader == &members[0])
        return true;
    hf__bytes status = raw_call(&members[0], "Maintenance/Status", &request, WAIT_MS);
    hf__pb_add_int(&request, TARGET_ID, hf__pb_int(hf__pb_bytes(status, HEADER), MEMBER_ID));
    raw_call(leader, "Maintenance/MoveLeader", &request, 3000);
    return false;
}

/* Sends members[0] a write, which blocks it on a frozen disk, and a keepalive. Returns whether another member leads. */
static bool depose_first_member(int64_t lease)
{
    hf__buffer txn = {0};

    hf__etcd_delete(&txn, HF__THEN, "nothing");
    raw_call(&members[0], "KV/Txn", &txn, 200);
    keepalive_is_confirmed(&members[0], lease);
    return etcd_leads(&members[1]) || etcd_leads(&members[2]);
}

/* Returns whether members[0] is deposed and does not know it. An election just before the freeze prevents that. */
static bool stall_leader(int64_t lease)
{
    loop_disk_thaw(&disk);
    WAIT_UNTIL(promote_first_member());
    /* A hash makes the database commit its batch, so that the freeze hits only the write-ahead log. */
    assert_true(raw_call(leader, "Maintenance/Hash", &(hf__buffer){0}, WAIT_MS).len > 0);
    assert_true(loop_disk_freeze(&disk));
    WAIT_UNTIL(depose_first_member(lease));
    return etcd_leads(leader);
}

/* The holder knows only the stalled leader. As the control, the test sends that leader bare keepalives for the same
 * lease, as Go's client does. */
static void a_stalled_leader_cannot_prolong_a_grant(void **state)
{
    (void)state;
    heal();
    WAIT_UNTIL(promote_first_member());
    hf_lock   *holder = held_mutex(open_url(1000, "etcd://%s" SHORT_SESSION, leader->address), "stalled");
    hf_lock   *live = held_mutex(open_url(WAIT_MS, "etcd://%s" SHORT_SESSION, follower->address), "live");
    hf_client *client = open_url(WAIT_MS, "etcd://%s" QUIET, follower->address);
    hf_lock   *next = mutex_of(client, "stalled");
    int64_t    lease = lease_below(leader, "stalled/"), fence = hf_fence(live);
    bool       defective = etcd_has_stale_leader_defect(leader);
    acquirer   waiter;

    WAIT_UNTIL(stall_leader(lease));
    acquirer_start(&waiter, next, WAIT_MS, -1);
    for (int64_t from_ms = now_ms(); hf_left(next) == 0 && now_ms() < from_ms + WAIT_MS; sleep_ms(50)) {
        keepalive_is_confirmed(leader, lease);
        if (now_ms() > from_ms + OVERDUE_MS)
            revoke_lease(follower, lease); /* on a busy machine, one election after another restarts the lease */
    }
    assert_enters(&waiter);
    assert_int_equal(hf_left(holder), 0);
    if (defective)
        WAIT_UNTIL(keepalive_is_confirmed(leader, lease)); /* the control: that client would be a second holder */
    else
        assert_false(keepalive_is_confirmed(leader, lease));

    /* On a defective version the thawed leader revokes the live lease. Its holder must then learn of that. */
    heal();
    sleep_ms(1000);
    next = mutex_of(client, "live");
    bool revoked = hf_acquire(next, HF_NOWAIT, NULL, NULL) == HF_OK;
    print_message("the thawed leader %s the live lease\n", revoked ? "has revoked" : "has spared");
    assert_true(!revoked || (hf_renew(live, 0, NULL) == HF_LOST && hf_fence(next) > fence));
}

/* With the argument "disk" it runs the case that needs a loop device, and otherwise the rest. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        CASE(doctor_warns_of_a_defective_version_and_of_two_clusters),
        CASE(only_a_dead_holder_loses_its_lock_with_the_leader),
        CASE(an_attempt_in_a_stopped_leader_leaves_no_key),
        CASE(a_member_without_a_quorum_confirms_nothing),
    };
    const struct CMUnitTest disk_tests[] = {CASE(a_stalled_leader_cannot_prolong_a_grant)};
    bool                    stalls = argc > 1 && strcmp(argv[1], "disk") == 0;
    int                     failed = SKIPPED;

    if (!etcd_configure(members, MEMBERS, ".", &(etcd_setup){.durable = stalls}))
        return 2;
    if (!stalls)
        failed = cmocka_run_group_tests(tests, NULL, NULL);
    else if (loop_disk_mount(&disk, members[0].folder, "data"))
        failed = cmocka_run_group_tests(disk_tests, NULL, NULL);
    loop_disk_end(&disk);
    for (int i = 0; i < MEMBERS; i++)
        etcd_end(&members[i]);
    return failed;
}
