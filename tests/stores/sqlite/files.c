/* SPDX-License-Identifier: MIT */
/* The files of the SQLite store: allowed locations, permissions, refusals, removal while in use, and a full disk. */
#include <fcntl.h>
#include <grp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/id.h"
#include "base/os/system/linux.h"
#include "base/time/clock.h"
#include "fixture.h"
#include "helper.h"
#include "roles.h"
#include "stores/sql/sqlite/files/fifo.h"
#include "stores/sql/sqlite/files/path.h"

/* ---- Permissions ------------------------------------------------------------------------------------------------- */

static void files_are_private_by_default(void **state)
{
    const char *folder = fresh_folder();
    mode_t      before = umask(0);
    party      *p = open_url(url_in(folder, "l.db"));
    hf_claim    one = claim_first(&kind_mutex, "name");

    (void)state;
    must_grant(p, &one);
    umask(before);
    assert_int_equal(mode_of(folder, "l.db"), 0600);
    assert_int_equal(mode_of(folder, "l.db-wal"), 0600);
    assert_int_equal(mode_of(folder, "l.db-shm"), 0600);
    assert_int_equal(mode_of(folder, "l.db-clients"), 0700);
    party_close(p);
}

static void mode_0660_shares_files_with_the_group(void **state)
{
    const char *folder = fresh_folder();
    mode_t      before = umask(077);
    party      *p = open_url(url_in(folder, "l.db?mode=0660"));
    char        hex[HF_ID_HEX], fifo[64];

    (void)state;
    umask(before);
    hf__id_hex(&party_store(p)->env->client, hex);
    snprintf(fifo, sizeof fifo, "l.db-clients/%s", hex);
    assert_int_equal(mode_of(folder, "l.db"), 0660);
    assert_int_equal(mode_of(folder, "l.db-clients"), 0770);
    assert_int_equal(mode_of(folder, fifo), 0660);
    party_close(p);
}

static void invalid_urls_are_refused(void **state)
{
    const char *folder = fresh_folder();
    char        longest[PATH_MAX + 32];

    (void)state;
    expect_refusal(url_in(folder, "l.db?mod=0660"), HF_EINVALID, "mod");
    expect_refusal(url_in(folder, "l.db?mode=0666"), HF_EINVALID, "0666");
    expect_refusal(url_in(folder, "l.db?group=root"), HF_EINVALID, "mode=0660");
    expect_refusal(url_in(folder, "l.db?mode=0660&group=no-such-group-here"), HF_EINVALID, "no such group");
    expect_refusal("sqlite://host/l.db", HF_EINVALID, "three slashes");
    expect_refusal(url_in(folder, ""), HF_EINVALID, "folder");
    expect_refusal(url_in(folder, ".."), HF_EINVALID, "folder");
    expect_refusal(url_in(folder, "missing/l.db"), HF_EREFUSED, "missing");
    snprintf(longest, sizeof longest, "sqlite://%.2000s/%0*d", folder, 4060 - (int)strlen(folder), 0);
    expect_refusal(longest, HF_EREFUSED, "");
    assert_false(exists(folder, "l.db"));
    assert_false(exists(folder, "missing"));
}

static void a_world_writable_folder_must_be_sticky(void **state)
{
    const char *folder = fresh_folder();

    (void)state;
    assert_int_equal(chmod(folder, 0777), 0);
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "others may write");
    assert_false(exists(folder, "l.db"));
    assert_int_equal(chmod(folder, 01777), 0);
    party_close(open_url(url_in(folder, "l.db")));
    assert_true(exists(folder, "l.db"));
    if (geteuid() == 0) {
        char path[PATH_MAX + 64];
        snprintf(path, sizeof path, "%s/l.db", folder);
        assert_int_equal(chown(path, 12345, 12345), 0);
        expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "12345");
    }
}

static void a_world_writable_ancestor_must_be_sticky(void **state)
{
    const char *folder = fresh_folder();
    char        inner[PATH_MAX + 64];

    (void)state;
    snprintf(inner, sizeof inner, "%s/inner", folder);
    assert_int_equal(mkdir(inner, 0700), 0);
    assert_int_equal(chmod(folder, 0777), 0);
    expect_refusal(url_in(folder, "inner/l.db"), HF_EREFUSED, "rename");
    assert_int_equal(chmod(folder, 01777), 0);
    party_close(open_url(url_in(folder, "inner/l.db")));
}

static void links_are_followed_only_in_private_folders(void **state)
{
    const char *folder = fresh_folder();
    char        link[PATH_MAX + 64], target[PATH_MAX + 64];

    (void)state;
    snprintf(link, sizeof link, "%s/l.db", folder);
    snprintf(target, sizeof target, "%s/target.db", folder);
    assert_int_equal(symlink(target, link), 0);
    assert_int_equal(chmod(folder, 01777), 0);
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "symbolic link");
    assert_false(exists(folder, "target.db"));
    write_file(folder, "target.db", "");
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "symbolic link");
    assert_int_equal(chmod(folder, 0700), 0);
    party_close(open_url(url_in(folder, "l.db"))); /* a link in a private folder is followed */
    assert_true(exists(folder, "target.db-clients"));
}

static void a_linked_folder_in_a_public_one_is_refused(void **state)
{
    const char *folder = fresh_folder();
    char        inner[PATH_MAX + 64], link[PATH_MAX + 64];

    (void)state;
    snprintf(inner, sizeof inner, "%s/inner", folder);
    snprintf(link, sizeof link, "%s/link", folder);
    assert_int_equal(mkdir(inner, 0700), 0);
    assert_int_equal(symlink(inner, link), 0);
    assert_int_equal(chmod(folder, 01777), 0);
    expect_refusal(url_in(folder, "link/l.db"), HF_EREFUSED, "symbolic link");
    assert_false(exists(folder, "inner/l.db"));
}

static void a_linked_clients_folder_is_refused(void **state)
{
    const char *folder = fresh_folder();
    char        link[PATH_MAX + 64];

    (void)state;
    snprintf(link, sizeof link, "%s/l.db-clients", folder);
    assert_int_equal(symlink(folder, link), 0);
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "l.db-clients");
}

/* Another user has planted the file in a world-writable folder before the database was created. */
static void a_wal_of_another_user_is_refused(void **state)
{
    const char *folder = fresh_folder();
    char        path[PATH_MAX + 64];

    (void)state;
    if (geteuid() != 0)
        skip();
    assert_int_equal(chmod(folder, 01777), 0);
    write_file(folder, "l.db-wal", "");
    snprintf(path, sizeof path, "%s/l.db-wal", folder);
    assert_int_equal(chown(path, 12345, 12345), 0);
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "l.db-wal");
}

static void another_group_needs_a_setgid_folder(void **state)
{
    const char *folder = fresh_folder();
    gid_t       other = 1; /* "daemon" on every Debian system */

    (void)state;
    if (geteuid() != 0)
        skip();
    expect_refusal(url_in(folder, "l.db?mode=0660&group=daemon"), HF_EREFUSED, "chmod g+s");
    assert_int_equal(chown(folder, 0, other), 0);
    assert_int_equal(chmod(folder, 02770), 0);
    party_close(open_url(url_in(folder, "l.db?mode=0660&group=daemon")));
}

/* ---- File systems ------------------------------------------------------------------------------------------------ */

static void local_file_systems_are_recognized(void **state)
{
    (void)state;
    assert_string_equal(hf__linux_local_fs(0xef53), "ext");
    assert_string_equal(hf__linux_local_fs(0x58465342), "xfs");
    assert_string_equal(hf__linux_local_fs(0x9123683e), "btrfs");
    assert_string_equal(hf__linux_local_fs(0xffffffff9123683eUL), "btrfs"); /* where f_type is signed */
    assert_string_equal(hf__linux_local_fs(0x01021994), "tmpfs");
    assert_null(hf__linux_local_fs(0x6969));     /* nfs */
    assert_null(hf__linux_local_fs(0xff534d42)); /* cifs */
    assert_null(hf__linux_local_fs(0xfe534d42)); /* smb2 */
    assert_null(hf__linux_local_fs(0x65735546)); /* fuse */
    assert_null(hf__linux_local_fs(0x01021997)); /* 9p */
    assert_null(hf__linux_local_fs(0x19800202)); /* mqueue */
    assert_null(hf__linux_local_fs(0));
}

static void unknown_file_systems_are_refused(void **state)
{
    (void)state;
    expect_refusal("sqlite:///proc/l.db", HF_EREFUSED, "file system");
    expect_refusal("sqlite:///proc/no/such/folder/l.db", HF_EREFUSED, "file system");
    expect_refusal("sqlite:///sys/l.db", HF_EREFUSED, "file system");
}

/* ---- Removed or replaced files ----------------------------------------------------------------------------------- */

static void expect_all_refused(party *p, hf_claim *held)
{
    hf_claim   other = claim_first(&kind_mutex, "another");
    hf_renewal renewal = {.claim = held, .lease_ms = LONG_MS, .answer = 77};
    hf_request requests[] = {{.verb = HF_VERB_ATTEMPT, .claim = &other, .attempt.queue = true},
                             {.verb = HF_VERB_RELEASE, .claim = held},
                             {.verb = HF_VERB_RENEW, .renew.renewals = &renewal, .renew.count = 1}};

    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        party_request(p, &requests[i]);
        assert_int_equal(requests[i].status, HF_EREFUSED);
        assert_non_null(strstr(requests[i].err.text, "replaced or removed"));
    }
    assert_int_equal(renewal.answer, HF_RENEWAL_UNKNOWN);
}

static void a_removed_database_fails_all_requests(void **state)
{
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db")), *next;
    hf_claim    one = claim_first(&kind_mutex, "gone"), two = claim_second(&kind_mutex, "gone");
    char        path[PATH_MAX + 64];

    (void)state;
    must_grant(p, &one);
    snprintf(path, sizeof path, "%s/l.db", folder);
    assert_int_equal(unlink(path), 0);
    expect_all_refused(p, &one);
    next = open_url(url_in(folder, "l.db")); /* creates a new file; the old client must keep failing */
    must_grant(next, &two);
    expect_all_refused(p, &one);
    party_close(next);
    party_close(p);
}

static void a_replaced_database_fails_all_requests(void **state)
{
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db"));
    hf_claim    one = claim_first(&kind_mutex, "gone");
    char        path[PATH_MAX + 64], aside[PATH_MAX + 64];

    (void)state;
    must_grant(p, &one);
    snprintf(path, sizeof path, "%s/l.db", folder);
    snprintf(aside, sizeof aside, "%s/aside.db", folder);
    assert_int_equal(rename(path, aside), 0);
    write_file(folder, "l.db", "");
    expect_all_refused(p, &one);
    assert_int_equal(rename(aside, path), 0);
    assert_true(release(p, &one).found);
    party_close(p);
}

static void a_relative_path_survives_chdir(void **state)
{
    const char *folder = fresh_folder();
    party      *p;
    hf_claim    one = claim_first(&kind_mutex, "name");

    (void)state;
    assert_int_equal(chdir(folder), 0);
    p = open_url("sqlite:l.db");
    assert_int_equal(chdir("/"), 0);
    must_grant(p, &one);
    assert_true(release(p, &one).found);
    party_close(p);
    assert_int_equal(chdir(fixture_folder()), 0);
    assert_true(exists(folder, "l.db"));
}

/* ---- In other processes: another user, a full disk, another time namespace --------------------------------------- */

/* `folder` is the folder that the role must be able to reach; it may be NULL. */
static void expect_role(const char *role, const char *arg, const char *folder, const char *wanted)
{
    const char *args[] = {role, arg, folder, NULL};
    char        line[600];
    helper     *h = helper_start(args);

    assert_true(helper_line(h, line, sizeof line));
    if (strncmp(line, "skip", 4) == 0) {
        helper_wait(h);
        if (getenv("CI") != NULL)
            fail_msg("%s", line);
        print_message("%s\n", line);
        skip();
    }
    if (strstr(line, wanted) == NULL)
        fail_msg("'%s' is not in '%s'", wanted, line);
    assert_int_equal(helper_wait(h), 0);
}

static void an_unwritable_folder_is_refused(void **state)
{
    const char *folder = fresh_folder();

    (void)state;
    assert_int_equal(chmod(folder, 0555), 0);
    expect_role("open", url_in(folder, "l.db"), folder, "HF_EREFUSED");
    expect_role("open", url_in(folder, "l.db"), folder, folder);
}

static void an_unreadable_file_is_refused(void **state)
{
    const char *folder = fresh_folder();
    char        path[PATH_MAX + 64];

    (void)state;
    party_close(open_url(url_in(folder, "l.db")));
    snprintf(path, sizeof path, "%s/l.db", folder);
    assert_int_equal(chmod(path, 0), 0);
    assert_int_equal(chmod(folder, 0755), 0);
    expect_role("open", url_in(folder, "l.db"), folder, "HF_EREFUSED");
}

static void a_full_disk_is_survived(void **state)
{
    (void)state;
    expect_role("full", fresh_folder(), NULL, "full disk survived");
}

static void a_time_namespace_is_refused(void **state)
{
    (void)state;
    expect_role("timens", url_in(fresh_folder(), "l.db"), NULL, "time namespace");
}

/* ---- A FIFO whose reader comes and goes -------------------------------------------------------------------------- */

typedef struct flapping_reader {
    const char *path;
    atomic_bool stop;
} flapping_reader;

static void *run_flapping_reader(void *arg)
{
    flapping_reader *f = arg;

    while (!atomic_load(&f->stop)) {
        int fd = open(f->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd >= 0)
            close(fd);
    }
    return NULL;
}

/* The read end closes between the waker's open() and write(). An unhandled SIGPIPE would kill the test. */
static void a_closed_fifo_raises_no_sigpipe(void **state)
{
    const char     *folder = fresh_folder();
    hf__fifos       fifos = {.read_fd = -1, .write_fd = -1};
    hf__liveness    liveness = {.client = {{1, 2, 3}}};
    char            hex[HF_ID_HEX], path[PATH_MAX + 128];
    flapping_reader f = {.path = path};
    pthread_t       thread;
    struct stat     st;
    sigset_t        pending;
    int             delivered = 0;

    (void)state;
    hf__id_hex(&liveness.client, hex);
    snprintf(path, sizeof path, "%s/%s", folder, hex);
    assert_int_equal(mkfifo(path, 0600), 0);
    assert_int_equal(stat(path, &st), 0);
    liveness.device = (int64_t)st.st_dev;
    liveness.inode = (int64_t)st.st_ino;
    fifos.dir_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_int_equal(pthread_create(&thread, NULL, run_flapping_reader, &f), 0);
    for (int i = 0; delivered == 0 || (i < 200000 && delivered < 2000); i++)
        delivered += hf__fifos_wake(&fifos, &liveness, &liveness.client) == HF__ALIVE;
    atomic_store(&f.stop, true);
    pthread_join(thread, NULL);
    close(fifos.dir_fd);
    assert_true(delivered > 0);
    sigpending(&pending);
    assert_false(sigismember(&pending, SIGPIPE));
}

/* Another member of the group has recreated the folder of FIFOs. */
static void a_clients_folder_of_a_group_member_is_trusted(void **state)
{
    const char *folder = fresh_folder();
    char        clients[PATH_MAX + 64];

    (void)state;
    if (geteuid() != 0 || getgrnam("nogroup") == NULL || getgrnam("nogroup")->gr_gid != UNPRIVILEGED_ID)
        skip();
    assert_int_equal(chown(folder, 0, UNPRIVILEGED_ID), 0);
    assert_int_equal(chmod(folder, 02770), 0);
    party_close(open_url(url_in(folder, "l.db?mode=0660&group=nogroup")));
    snprintf(clients, sizeof clients, "%s/l.db-clients", folder);
    assert_int_equal(rmdir(clients), 0);
    assert_int_equal(mkdir(clients, 0700), 0);
    assert_int_equal(chown(clients, 12345, UNPRIVILEGED_ID), 0);
    assert_int_equal(chmod(clients, 0770), 0);
    expect_role("open", url_in(folder, "l.db?mode=0660&group=nogroup"), folder, "HF_OK");
}

/* The folder's creator died before it set the permissions. The same user's next open sets them. */
static void permissions_of_the_clients_folder_are_repaired(void **state)
{
    const char *folder = fresh_folder();
    char        clients[PATH_MAX + 64];

    (void)state;
    party_close(open_url(url_in(folder, "l.db?mode=0660")));
    snprintf(clients, sizeof clients, "%s/l.db-clients", folder);
    assert_int_equal(chmod(clients, 0700), 0);
    party_close(open_url(url_in(folder, "l.db?mode=0660")));
    assert_int_equal(mode_of(folder, "l.db-clients") & 0770, 0770);
    party_close(open_url(url_in(folder, "l.db"))); /* a stricter URL does not reduce them */
    assert_int_equal(mode_of(folder, "l.db-clients") & 0770, 0770);
}

/* A new client would create a separate WAL, so the old client must grant nothing more. */
static void removed_wal_files_fail_all_requests(void **state)
{
    static const char *const suffixes[] = {"-wal", "-shm"};

    (void)state;
    for (int i = 0; i < 4; i++) {
        const char *folder = fresh_folder();
        party      *p = open_url(url_in(folder, "l.db"));
        hf_claim    held = claim_first(&kind_mutex, "held"), one = claim_first(&kind_mutex, "one");
        hf_renewal  renewal = {.claim = &held, .lease_ms = LONG_MS};
        hf_request  attempts = {.verb = HF_VERB_ATTEMPT, .claim = &one};
        hf_request  renewals = {.verb = HF_VERB_RENEW, .renew.renewals = &renewal, .renew.count = 1};
        char        file[PATH_MAX + 64], other[PATH_MAX + 64];

        must_grant(p, &held);
        snprintf(file, sizeof file, "%s/l.db%s", folder, suffixes[i % 2]);
        snprintf(other, sizeof other, "%s/elsewhere", folder);
        assert_int_equal(i < 2 ? unlink(file) : rename(file, other), 0);
        party_request(p, &attempts);
        assert_int_equal(attempts.status, HF_EREFUSED);
        assert_non_null(strstr(attempts.err.text, "removed or replaced"));
        party_request(p, &renewals);
        assert_int_equal(renewals.status, HF_EREFUSED);
        party_close(p);
    }
}

/* The holder keeps its lock until its local deadline, and then reports the loss. */
static void a_holder_loses_its_lock_without_wal_files(void **state)
{
    const char *folder = fresh_folder();
    hf_client  *client;
    hf_lock    *held, *other;
    char        file[PATH_MAX + 64];

    (void)state;
    assert_int_equal(hf_open(&client, url_in(folder, "l.db"), HF_CLIENT_OPTIONS(.watchdog_ms = 2000), NULL), HF_OK);
    assert_int_equal(hf_mutex(&held, client, "held", NULL, NULL), HF_OK);
    assert_int_equal(hf_mutex(&other, client, "other", NULL, NULL), HF_OK);
    assert_int_equal(hf_acquire(held, HF_NOWAIT, NULL, NULL), HF_OK);
    snprintf(file, sizeof file, "%s/l.db-wal", folder);
    assert_int_equal(unlink(file), 0);
    snprintf(file, sizeof file, "%s/l.db-shm", folder);
    assert_int_equal(unlink(file), 0);
    assert_int_equal(hf_acquire(other, HF_NOWAIT, NULL, NULL), HF_EREFUSED);
    for (int i = 0; i < 1000 && hf_left(held) > 0; i++)
        sleep_ms(10);
    assert_int_equal(hf_left(held), 0);
    sleep_ms(2); /* hf_left() is rounded down: less than a millisecond may be left */
    assert_int_equal(hf_release(held, NULL), HF_LOST);
    hf_free(held);
    hf_free(other);
    hf_close(client, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_are_private_by_default),
        cmocka_unit_test(a_clients_folder_of_a_group_member_is_trusted),
        cmocka_unit_test(permissions_of_the_clients_folder_are_repaired),
        cmocka_unit_test(removed_wal_files_fail_all_requests),
        cmocka_unit_test(a_holder_loses_its_lock_without_wal_files),
        cmocka_unit_test(mode_0660_shares_files_with_the_group),
        cmocka_unit_test(invalid_urls_are_refused),
        cmocka_unit_test(a_world_writable_folder_must_be_sticky),
        cmocka_unit_test(a_world_writable_ancestor_must_be_sticky),
        cmocka_unit_test(links_are_followed_only_in_private_folders),
        cmocka_unit_test(a_linked_folder_in_a_public_one_is_refused),
        cmocka_unit_test(a_linked_clients_folder_is_refused),
        cmocka_unit_test(a_wal_of_another_user_is_refused),
        cmocka_unit_test(another_group_needs_a_setgid_folder),
        cmocka_unit_test(local_file_systems_are_recognized),
        cmocka_unit_test(unknown_file_systems_are_refused),
        cmocka_unit_test(a_removed_database_fails_all_requests),
        cmocka_unit_test(a_replaced_database_fails_all_requests),
        cmocka_unit_test(a_relative_path_survives_chdir),
        cmocka_unit_test(an_unwritable_folder_is_refused),
        cmocka_unit_test(an_unreadable_file_is_refused),
        cmocka_unit_test(a_full_disk_is_survived),
        cmocka_unit_test(a_time_namespace_is_refused),
        cmocka_unit_test(a_closed_fifo_raises_no_sigpipe),
    };

    if (argc > 1)
        return play_files(argc, argv);
    fixture_folder();
    return cmocka_run_group_tests_name("sqlite and its files", tests, NULL, NULL);
}
