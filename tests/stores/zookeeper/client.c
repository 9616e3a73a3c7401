/* SPDX-License-Identifier: MIT */
/* The client apart from plain locking: descriptors, log output, URLs, permissions, revocation, Kazoo's semaphore,
 * and the server's load per hand-over. */
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fixture.h"

/* Counts the descriptors from 3 on that would survive an exec. */
static int inherited(void)
{
    int count = 0;

    for (int fd = 3; fd < 1024; fd++) {
        int flags = fcntl(fd, F_GETFD);
        count += flags >= 0 && (flags & FD_CLOEXEC) == 0;
    }
    return count;
}

/* The test's own raw client would disturb the count, because it closes its socket after a stall. */
static int close_raw(void **state)
{
    (void)state;
    zookeeper_close(raw);
    return 0;
}

static int open_raw(void **state)
{
    (void)state;
    raw = raw_open(server.port, 60000, NULL);
    return raw != NULL ? 0 : -1;
}

static void no_descriptor_reaches_a_child(void **state)
{
    (void)state;
    int        before = inherited();
    hf_client *client = open_via_proxy("session=20s");
    hf_lock   *lock = must_mutex(client, "descriptors", NULL);

    for (int i = 0; i < 5; i++) {
        int64_t connections = proxy_get_stats(server_proxy).accepted;
        must_acquire(lock, 20000);
        assert_int_equal(inherited(), before);
        must_release(lock);
        proxy_drop(server_proxy, PROXY_RST);
        assert_eventually(proxy_get_stats(server_proxy).accepted > connections);
        assert_int_equal(inherited(), before);
    }
    hf_free(lock);
    close_client(client);
}

static void nothing_is_written_to_stderr(void **state)
{
    (void)state;
    char        path[] = "stderr.XXXXXX", bytes[200] = "", url[100];
    int         file = mkstemp(path), saved_stderr = dup(2);
    hf_client  *client, *none = NULL;
    hf_lock    *lock;
    struct stat st;

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/", closed_port("127.0.0.1", 0));
    dup2(file, 2);
    client = open_via_proxy("session=20s");
    lock = must_mutex(client, "quiet", NULL);
    must_acquire(lock, 20000);
    setenv("HOLDFAST_TRACE", "1", 1); /* only an open may read it: another thread's getenv() would race with this */
    proxy_drop(server_proxy, PROXY_RST);
    hf_release(lock, NULL);
    unsetenv("HOLDFAST_TRACE");
    hf_open(&none, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 300), NULL);
    hf_free(lock);
    hf_close(client, 1000);
    dup2(saved_stderr, 2);
    close(saved_stderr);
    assert_null(none);
    assert_int_equal(fstat(file, &st), 0);
    assert_true(pread(file, bytes, sizeof bytes - 1, 0) >= 0);
    if (st.st_size != 0)
        fail_msg("written to stderr: %s", bytes);
    close(file);
    unlink(path);
}

static atomic_bool resolver_hangs;

/* Replaces the resolver, so that no name server is asked. */
__attribute__((visibility("default"))) int getaddrinfo(const char *node, const char *service,
                                                       const struct addrinfo *hints, struct addrinfo **found)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

    if (node != NULL && strcmp(node, "no-such-host.invalid") == 0)
        return EAI_NONAME;
    if (node != NULL && strcmp(node, "slow.invalid") == 0) {
        while (atomic_load(&resolver_hangs) && (hints->ai_flags & AI_NUMERICHOST) == 0)
            sleep_ms(10);
        return EAI_AGAIN;
    }
    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real(node, service, hints, found);
}

/* An error's text must contain `fragment`. An empty fragment means that the open should succeed. */
static int open_status(const char *url, const char *fragment)
{
    hf_client *client;
    hf_error   err;
    int64_t    timeout_ms = fragment[0] != '\0' ? 500 : SERVER_TIMEOUT_MS;
    int        status = hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = timeout_ms), &err);

    if (status == HF_OK)
        hf_close(client, 0);
    else if (strstr(err.text, fragment) == NULL)
        fail_msg("%s: '%s' does not say '%s'", url, err.text, fragment);
    return status;
}

static void urls_are_validated(void **state)
{
    (void)state;
    int64_t from_ms = now_ms();
    char    url[200], closed[40];

    assert_status(HF_EINVALID, open_status("zookeeper:", "host"));
    assert_status(HF_EINVALID, open_status("zookeeper://h/?session=0", "session"));
    assert_status(HF_EINVALID, open_status("zookeeper://h/?session=120", "with its unit"));
    assert_status(HF_EINVALID, open_status("zookeeper://h/?layout=chubby", "layout"));
    assert_status(HF_EINVALID, open_status("zookeeper://h/?colour=red", "colour"));
    assert_status(HF_EINVALID, open_status("zookeeper://user@h/", "both"));
    assert_status(HF_EINVALID, open_status("zookeeper://h/a%0Ab", "path"));
    snprintf(closed, sizeof closed, "127.0.0.1:%d", closed_port("127.0.0.1", 0));
    snprintf(url, sizeof url, "zookeeper://%s/", closed);
    assert_status(HF_EUNREACHABLE, open_status(url, closed));
    assert_status(HF_EUNREACHABLE, open_status("zookeeper://no-such-host.invalid/", "no-such-host.invalid"));
    assert_true(now_ms() - from_ms < 20000);
    snprintf(url, sizeof url, "zookeeper://%s,127.0.0.1:%d/deep/down/", closed, server.port);
    assert_status(HF_OK, open_status(url, ""));
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/?session=10s", server.port);
    assert_status(HF_OK, open_status(url, ""));
}

/* The resolver hangs until the end of the case, so neither an open, a reconnect nor a close may wait for it. */
static void a_hanging_resolver_blocks_nothing(void **state)
{
    (void)state;
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;
    char       url[200];

    atomic_store(&resolver_hangs, true);
    assert_status(HF_EUNREACHABLE, open_status("zookeeper://slow.invalid/", "name servers"));
    snprintf(url, sizeof url, "zookeeper://slow.invalid,127.0.0.1:%d/faults", proxy_port(server_proxy));
    assert_status_err(HF_OK, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 8000), &err), &err);
    lock = must_mutex(client, "unresolved", NULL);
    must_acquire(lock, 20000);
    proxy_drop(server_proxy, PROXY_RST);
    assert_eventually(hf_renew(lock, 0, NULL) == HF_OK);
    must_release(lock);
    hf_free(lock);
    close_client(client);
    atomic_store(&resolver_hangs, false);
}

/* Other users can neither queue on the lock nor break it. */
static void nodes_belong_to_the_user_that_created_them(void **state)
{
    (void)state;
    hf_client *mine, *wrong;
    hf_lock   *lock, *second;
    hf_error   err;
    char       url[200];
    int64_t    removed = 0;

    snprintf(url, sizeof url, "zookeeper://alice:s3cret@127.0.0.1:%d/private", server.port);
    assert_int_equal(hf_open(&mine, url, PATIENT_CLIENT, &err), HF_OK);
    assert_null(strstr(hf_client_url(mine), "s3cret"));
    snprintf(url, sizeof url, "zookeeper://alice:guess@127.0.0.1:%d/private", server.port);
    assert_int_equal(hf_open(&wrong, url, PATIENT_CLIENT, &err), HF_OK);
    lock = must_mutex(mine, "job", NULL);
    second = must_mutex(wrong, "job", NULL);
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_EREFUSED, hf_acquire(second, HF_NOWAIT, NULL, &err));
    assert_non_null(strstr(err.text, "access list"));
    assert_status(HF_EREFUSED, hf_break(wrong, "job", NULL, &removed, &err));
    assert_true(hf_left(lock) > 0);
    must_release(lock);
    must_hold(mine, "job", 0, 0);
    hf_free(lock);
    hf_free(second);
    close_client(mine);
    hf_close(wrong, 0);
}

/* ---- minimal permissions ---- */

#define ALICE "alice:uLxpHc/uhT86OXPoSjJTp1M8CJY=" /* digest of alice:s3cret */
#define ADMIN "admin:x1nq8J5GOJVPY6zgzhtTtA9izLc=" /* digest of admin:admin */
#define MINIMAL (ZOO_PERM_CREATE | ZOO_PERM_DELETE | ZOO_PERM_READ)

static char digest[] = "digest", alice[] = ALICE, admin[] = ADMIN;

/* Only the administrator can access "/walled". Alice has `rights` in the folder below it. */
static void make_folder(const char *folder, int32_t rights)
{
    struct ACL        wall[] = {{ZOO_PERM_ALL, {digest, admin}}}, inner[] = {wall[0], {rights, {digest, alice}}};
    struct ACL_vector walls = {1, wall}, inners = {2, inner};
    int               rc;

    assert_int_equal(zoo_add_auth(raw, "digest", "admin:admin", 11, NULL, NULL), ZOK);
    rc = zoo_create(raw, "/walled", "", 0, &walls, 0, NULL, 0);
    assert_true(rc == ZOK || rc == ZNODEEXISTS);
    assert_int_equal(zoo_create(raw, folder, "", 0, &inners, 0, NULL, 0), ZOK);
}

static hf_client *open_as_alice(const char *folder)
{
    hf_client *client;
    hf_error   err;
    char       url[200];

    snprintf(url, sizeof url, "zookeeper://alice:s3cret@127.0.0.1:%d%s", server.port, folder);
    if (hf_open(&client, url, PATIENT_CLIENT, &err) != HF_OK)
        fail_msg("%s", err.text);
    return client;
}

static bool find_danger(const hf_finding *finding, void *arg)
{
    *(bool *)arg = *(bool *)arg || finding->severity == HF_DANGER;
    return true;
}

static bool any_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    (void)arg;
    return true;
}

/* The permissions in docs/stores/zookeeper.md suffice for every operation, and the check reports no danger. */
static void the_minimal_permissions_are_enough(void **state)
{
    (void)state;
    make_folder("/walled/least", MINIMAL);
    hf_client *client = open_as_alice("/walled/least"), *other = open_as_alice("/walled/least");
    hf_lock   *locks[] = {must_mutex(client, "a/job", NULL), must_reader(client, "b/rw", NULL),
                          must_writer(client, "b/rw2", NULL), must_semaphore(client, "c/permits", 2, NULL)};
    hf_lock   *waits = must_mutex(other, "a/job", NULL);
    acquirer   a;
    int64_t    removed = 0;
    bool       danger = false;

    for (int i = 0; i < 4; i++)
        must_acquire(locks[i], HF_NOWAIT);
    assert_status(HF_OK, hf_renew(locks[0], 0, NULL));
    acquirer_start(&a, waits, 20000, 0);
    must_reach(other, "a/job", 1, 1);
    must_hold(other, NULL, 4, 1);
    must_release(locks[0]);
    acquirer_join(&a);
    assert_status(HF_OK, a.released);
    assert_status(HF_OK, hf_break(other, "b/rw", NULL, &removed, NULL));
    assert_int_equal(removed, 1);
    assert_status(HF_LOST, hf_release(locks[1], NULL));
    must_release(locks[2]);
    must_release(locks[3]);
    assert_status(HF_OK, hf_check(client, find_danger, &danger, NULL));
    assert_false(danger);
    must_hold(other, NULL, 0, 0);
    for (int i = 0; i < 4; i++)
        hf_free(locks[i]);
    hf_free(waits);
    close_client(client);
    close_client(other);
}

static void each_minimal_permission_is_needed(void **state)
{
    (void)state;
    make_folder("/walled/no-create", MINIMAL & ~ZOO_PERM_CREATE);
    make_folder("/walled/no-read", MINIMAL & ~ZOO_PERM_READ);
    make_folder("/walled/no-delete", MINIMAL & ~ZOO_PERM_DELETE);
    hf_client *no_create = open_as_alice("/walled/no-create"), *no_read = open_as_alice("/walled/no-read");
    hf_client *no_delete = open_as_alice("/walled/no-delete");
    hf_lock   *lock = must_mutex(no_create, "job", NULL);
    hf_error   err;
    bool       danger = false;

    assert_status(HF_EREFUSED, hf_acquire(lock, HF_NOWAIT, NULL, &err));
    assert_non_null(strstr(err.text, "access list"));
    assert_status(HF_EREFUSED, hf_list(no_read, NULL, any_entry, NULL, NULL));
    assert_status(HF_OK, hf_check(no_delete, find_danger, &danger, NULL));
    assert_true(danger);
    hf_free(lock);
    close_client(no_create);
    close_client(no_read);
    close_client(no_delete);
}

/* ---- one handle, many threads ---- */

typedef struct shared {
    hf_lock    *lock;
    atomic_int  inside, failed, rounds;
    atomic_bool to_release; /* a grant waits for the releasing thread */
} shared;

static void *acquire_loop(void *arg)
{
    shared *s = arg;

    for (int i = 0; i < 60; i++) {
        if (hf_acquire(s->lock, 20000, NULL, NULL) != HF_OK || atomic_fetch_add(&s->inside, 1) != 0)
            atomic_fetch_add(&s->failed, 1);
        atomic_fetch_sub(&s->inside, 1);
        atomic_store(&s->to_release, true);
        atomic_fetch_add(&s->rounds, 1); /* last, or the releasing thread could end before the final grant */
    }
    return NULL;
}

static void *release_loop(void *arg)
{
    shared *s = arg;

    while (atomic_load(&s->rounds) < 180 || atomic_load(&s->to_release)) {
        if (!atomic_exchange(&s->to_release, false)) {
            sleep_us(200);
            continue;
        }
        if (hf_release(s->lock, NULL) != HF_OK)
            atomic_fetch_add(&s->failed, 1);
    }
    return NULL;
}

/* All threads share one handle of a semaphore with one permit. Every grant must be releasable. */
static void one_thread_releases_while_others_acquire(void **state)
{
    (void)state;
    hf_client *client = open_directly("session=60s");
    shared     s = {.lock = must_semaphore(client, "shared-handle", 1, NULL)};
    pthread_t  acquirers[3], releaser;

    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&acquirers[i], NULL, acquire_loop, &s), 0);
    assert_int_equal(pthread_create(&releaser, NULL, release_loop, &s), 0);
    for (int i = 0; i < 3; i++)
        pthread_join(acquirers[i], NULL);
    pthread_join(releaser, NULL);
    assert_int_equal(atomic_load(&s.failed), 0);
    assert_int_equal(atomic_load(&s.rounds), 180);
    must_hold(client, "shared-handle", 0, 0);
    must_acquire(s.lock, HF_NOWAIT);
    must_release(s.lock);
    hf_free(s.lock);
    close_client(client);
}

static void on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_store_n((int *)arg, 1, __ATOMIC_RELEASE);
}

/* With revoke=heed the holder sees a polite break as a loss, but keeps its node until it releases. */
static void a_polite_break_ends_only_revocable_grants(void **state)
{
    (void)state;
    hf_client *client = open_at(server.port, "revoke=heed&session=120s", 120000, 0); /* renews after 30 s */
    hf_client *ignoring = open_directly(""), *breaker = open_directly("break=polite");
    int        lost = 0, other_lost = 0;
    hf_lock   *lock = must_mutex(client, "polite", HF_OPTIONS(.lost = on_lost, .lost_arg = &lost));
    hf_lock   *other = must_mutex(ignoring, "polite-ignored", HF_OPTIONS(.lost = on_lost, .lost_arg = &other_lost));
    int64_t    removed = 0;

    must_acquire(lock, HF_NOWAIT);
    must_acquire(other, HF_NOWAIT);
    assert_status(HF_OK, hf_break(breaker, "polite", NULL, &removed, NULL));
    assert_int_equal(removed, 1);
    assert_status(HF_OK, hf_break(breaker, "polite-ignored", NULL, &removed, NULL));
    assert_eventually(__atomic_load_n(&lost, __ATOMIC_ACQUIRE) == 1);
    assert_int_equal(hf_left(lock), 0);
    must_hold(ignoring, "polite", 1, 0); /* its node still exists */
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_hold(ignoring, "polite", 0, 0);
    assert_int_equal(__atomic_load_n(&other_lost, __ATOMIC_ACQUIRE), 0);
    must_release(other);
    must_acquire(lock, HF_NOWAIT); /* a forced break is reported long before the next renewal */
    lost = 0;
    sleep_ms(200);
    assert_status(HF_OK, hf_break(ignoring, "polite", NULL, &removed, NULL));
    assert_eventually(__atomic_load_n(&lost, __ATOMIC_ACQUIRE) == 1);
    hf_free(lock);
    hf_free(other);
    close_client(client);
    close_client(ignoring);
    close_client(breaker);
}

static void a_polite_client_forgets_a_mark(void **state)
{
    (void)state;
    hf_client *client = open_directly("break=polite");
    hf_lock   *once;

    assert_status(HF_OK, hf_once(&once, client, "polite-once", FOR_A_DAY(), NULL, NULL));
    must_acquire(once, 20000);
    assert_status(HF_OK, hf_complete(once, NULL, 0, NULL));
    assert_status(HF_OK, hf_forget(once, 20000, NULL));
    must_acquire(once, 20000);
    hf_free(once);
    close_client(client);
}

/* ---- Kazoo's semaphore ---- */

static const char *data_of(const char *path)
{
    static char text[200];
    int         len = sizeof text - 1;

    if (zoo_get(raw, path, 0, text, &len, NULL) != ZOK)
        return "no node";
    text[len > 0 ? len : 0] = '\0';
    return text;
}

static void make_node(const char *path, const char *data, int mode)
{
    assert_int_equal(zoo_create(raw, path, data, (int)strlen(data), &ZOO_OPEN_ACL_UNSAFE, mode, NULL, 0), ZOK);
}

/* The folder's data is the limit, its children are the permits, and the queue is a sibling folder. */
static void kazoo_permits_are_children_of_the_name(void **state)
{
    (void)state;
    hf_client         *client = open_directly("layout=kazoo"), *other = open_directly("layout=kazoo");
    hf_lock           *two = must_semaphore(client, "pool", 3, HF_OPTIONS(.weight = 2));
    hf_lock           *one = must_semaphore(other, "pool", 3, NULL), *late = must_semaphore(other, "pool", 3, NULL);
    const seen_claims *seen;
    hf_grant           grant = must_acquire(two, HF_NOWAIT);
    acquirer           a = {0};
    int64_t            removed;

    assert_string_equal(data_of("/faults/pool"), "3");
    assert_int_equal(raw_count(raw, folder_of("pool"), NULL, 0), 2);
    assert_int_equal(raw_count(raw, "/faults/pool-__lock__", NULL, 0), 0);
    assert_true(must_acquire(one, HF_NOWAIT).fence > grant.fence);
    assert_status(HF_BUSY, hf_acquire(late, HF_NOWAIT, NULL, NULL));
    assert_int_equal(raw_count(raw, folder_of("pool"), NULL, 0), 3);
    acquirer_start(&a, late, 20000, 0);
    assert_true(raw_await_count(raw, "/faults/pool-__lock__", 1));
    seen = must_list(client, NULL); /* the list of all names agrees with that of this name */
    assert_int_equal(seen->total, 3);
    must_hold(client, "pool", 2, 1);
    seen = must_list(other, "pool");
    assert_int_equal(seen->of[0].weight, 2);
    assert_int_equal(seen->of[0].fence, grant.fence);
    assert_int_equal(seen->of[0].kind, HF_KIND_SEMAPHORE);
    assert_int_equal(seen->of[2].place, 1);
    assert_status(HF_OK, hf_break(other, "pool", seen->of[0].claim, &removed, NULL));
    assert_int_equal(removed, 1);
    acquirer_join(&a);
    assert_status(HF_OK, a.released);
    assert_status(HF_LOST, hf_release(two, NULL));
    must_release(one);
    must_hold(client, NULL, 0, 0);
    hf_free(two);
    hf_free(one);
    hf_free(late);
    close_client(client);
    close_client(other);
}

/* A different limit is refused until the folder is removed, even while the semaphore is idle. A folder without data
 * gets the limit. A folder with unrelated data is left unchanged. */
static void a_kazoo_limit_lasts_as_long_as_its_folder(void **state)
{
    (void)state;
    hf_client *client = open_directly("layout=kazoo");
    hf_lock   *three = must_semaphore(client, "limit", 3, NULL), *four = must_semaphore(client, "limit", 4, NULL);
    hf_lock   *empty = must_semaphore(client, "limit-empty", 2, NULL);
    hf_lock   *text = must_semaphore(client, "limit-text", 2, NULL);
    hf_error   err;

    must_acquire(three, HF_NOWAIT);
    for (int i = 0; i < 2; i++) {
        assert_status(HF_ECONFLICT, hf_acquire(four, HF_NOWAIT, NULL, &err));
        assert_non_null(strstr(err.text, "limit 3, not 4"));
        assert_int_equal(raw_count(raw, "/faults/limit-__lock__", NULL, 0), 0);
        if (i == 0)
            must_release(three);
    }
    assert_int_equal(zoo_delete(raw, "/faults/limit", -1), ZOK);
    must_acquire(four, HF_NOWAIT);
    assert_string_equal(data_of("/faults/limit"), "4");
    must_release(four);
    make_node("/faults/limit-empty", "", 0);
    make_node("/faults/limit-text", "unrelated", 0);
    must_acquire(empty, HF_NOWAIT);
    must_acquire(text, HF_NOWAIT);
    assert_string_equal(data_of("/faults/limit-empty"), "2");
    assert_string_equal(data_of("/faults/limit-text"), "unrelated");
    must_release(empty);
    must_release(text);
    hf_free(three);
    hf_free(four);
    hf_free(empty);
    hf_free(text);
    close_client(client);
}

/* Rule 13 of <holdfast/store.h> in Kazoo's layout. A folder that is named like a permit causes no conflict. */
static void different_kinds_conflict_in_the_kazoo_layout(void **state)
{
    (void)state;
    hf_client *client = open_directly("layout=kazoo");
    hf_lock   *mutex = must_mutex(client, "kinds", NULL), *permits = must_semaphore(client, "kinds", 2, NULL);
    hf_lock   *reader = must_reader(client, "kinds", NULL);
    hf_error   err;

    must_acquire(mutex, HF_NOWAIT);
    assert_status(HF_ECONFLICT, hf_acquire(permits, HF_NOWAIT, NULL, &err));
    must_release(mutex);
    must_acquire(permits, HF_NOWAIT);
    assert_status(HF_ECONFLICT, hf_acquire(mutex, HF_NOWAIT, NULL, &err));
    assert_non_null(strstr(err.text, "semaphore"));
    assert_status(HF_ECONFLICT, hf_acquire(reader, HF_NOWAIT, NULL, &err));
    must_hold(client, "kinds", 1, 0);
    must_release(permits);
    make_node("/faults/kinds/0123456789abcdef0123456789abcdef", "a folder", 0);
    must_acquire(mutex, HF_NOWAIT);
    must_hold(client, NULL, 1, 0);
    must_release(mutex);
    hf_free(mutex);
    hf_free(permits);
    hf_free(reader);
    close_client(client);
}

/* ---- the cost of a hand-over ---- */

#define WAITERS_MAX 200
#define LONG_LEASE_MS 600000 /* so long that no waiter renews while requests are counted */

typedef struct waiter_group {
    hf_lock *locks[WAITERS_MAX];
    int      order[WAITERS_MAX];
    int      entered;
} waiter_group;

typedef struct waiter {
    waiter_group *all;
    int           number;
} waiter;

static void on_released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)grant;
    (void)err;
    (void)arg;
    assert_int_equal(status, HF_OK);
}

static void on_acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    waiter *s = arg;

    (void)grant;
    if (status != HF_OK)
        fail_msg("%s", err->text);
    s->all->order[s->all->entered++] = s->number;
    assert_int_equal(hf_release_start(lock, on_released, NULL), HF_OK);
}

static double requests_per_hand_over(int waiters)
{
    static waiter_group all;
    static waiter       group[WAITERS_MAX];
    hf_client          *client = open_at(server.port, "session=60s", LONG_LEASE_MS, 0);
    hf_client          *holder = open_at(server.port, "session=60s", LONG_LEASE_MS, 0);
    hf_lock            *held = must_mutex(holder, "hand-over", NULL);
    long long           before, after;

    memset(&all, 0, sizeof all);
    must_acquire(held, HF_NOWAIT);
    for (int i = 0; i < waiters; i++) {
        group[i] = (waiter){&all, i};
        all.locks[i] = must_mutex(client, "hand-over", NULL);
        assert_int_equal(hf_acquire_start(all.locks[i], 60000, on_acquired, &group[i]), HF_OK);
        assert_eventually(raw_count(raw, folder_of("hand-over"), NULL, 0) == i + 2);
    }
    sleep_ms(300);
    assert_eventually((before = zk_server_stat(&server, "zk_packets_received")) >= 0);
    must_release(held);
    for (int64_t until = now_ms() + 60000; all.entered < waiters && now_ms() < until; sleep_us(200))
        hf_dispatch(client);
    assert_true(raw_await_count(raw, folder_of("hand-over"), 0));
    assert_eventually((after = zk_server_stat(&server, "zk_packets_received")) >= 0);
    assert_int_equal(all.entered, waiters);
    for (int i = 0; i < waiters; i++) {
        assert_int_equal(all.order[i], i); /* first come, first served */
        hf_dispatch(client);
        hf_free(all.locks[i]);
    }
    hf_free(held);
    close_client(client);
    close_client(holder);
    return (double)(after - before) / waiters;
}

/* A hand-over is one watch event, a barrier, a list and a delete, however many waiters there are. */
static void a_hand_over_costs_the_same_for_few_and_many(void **state)
{
    (void)state;
    static const int counts[] = {2, 20, 200};
    double           seen[3];

    for (int i = 0; i < 3; i++) {
        seen[i] = requests_per_hand_over(counts[i]);
        printf("%d waiters: %.1f requests at the server for each hand-over\n", counts[i], seen[i]);
    }
    assert_true(seen[2] < 5);
    assert_true(seen[2] <= seen[1] + 1);
}

static void assert_heeds(hf_lock *lock, hf_client *breaker)
{
    assert_status(HF_OK, hf_break(breaker, hf_name(lock), NULL, NULL, NULL));
    assert_eventually(hf_left(lock) == 0);
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
}

static void every_kind_heeds_a_polite_break(void **state)
{
    (void)state;
    hf_client *client = open_at(server.port, "revoke=heed", 90000, 0), *breaker = open_directly("break=polite");
    hf_lock   *locks[] = {must_reader(client, "heeds/reader", NULL), must_writer(client, "heeds/writer", NULL),
                          must_semaphore(client, "heeds/permit", 2, NULL)};
    hf_lock   *writer = must_writer(client, "heeds/both", NULL), *reader = must_reader(client, "heeds/both", NULL);

    for (size_t i = 0; i < sizeof locks / sizeof locks[0]; i++) {
        must_acquire(locks[i], 20000);
        assert_heeds(locks[i], breaker);
    }
    must_acquire(writer, 20000);
    must_acquire(reader, 20000);
    must_release(writer);
    assert_heeds(reader, breaker);
    hf_free(writer);
    close_client(breaker);
    close_client(client);
}

static bool read_session(const hf_finding *finding, void *ms)
{
    return sscanf(finding->text, "the session timeout is %d ms", (int *)ms) != 1;
}

static int session_ms_of(const char *options, int64_t watchdog_ms)
{
    hf_client *client = open_at(server.port, options, watchdog_ms, 0);
    int        ms = 0;

    assert_eventually(hf_check(client, read_session, &ms, NULL) == HF_OK);
    close_client(client);
    return ms;
}

static void a_lock_cannot_become_a_token(void **)
{
    hf_client *client = open_directly("");
    hf_lock   *lock = must_mutex(client, "token", nullptr);
    char       token[HF_TOKEN_SIZE];

    must_acquire(lock, 20000);
    assert_status(HF_EUNSUPPORTED, hf_detach(lock, 60000, token, nullptr));
    must_release(lock);
    hf_free(lock);
    close_client(client);
}

static void the_session_follows_the_watchdog(void **state)
{
    (void)state;
    assert_int_equal(session_ms_of("", 0), 40000);
    assert_int_equal(session_ms_of("", 9000), 12000);
    assert_int_equal(session_ms_of("", 300), 4000);
    assert_int_equal(session_ms_of("session=20s", 9000), 20000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_descriptor_reaches_a_child, close_raw, open_raw),
        cmocka_unit_test(nothing_is_written_to_stderr),
        cmocka_unit_test(urls_are_validated),
        cmocka_unit_test(a_hanging_resolver_blocks_nothing),
        cmocka_unit_test(nodes_belong_to_the_user_that_created_them),
        cmocka_unit_test(the_minimal_permissions_are_enough),
        cmocka_unit_test(each_minimal_permission_is_needed),
        cmocka_unit_test(one_thread_releases_while_others_acquire),
        cmocka_unit_test(a_polite_break_ends_only_revocable_grants),
        cmocka_unit_test(a_polite_client_forgets_a_mark),
        cmocka_unit_test(kazoo_permits_are_children_of_the_name),
        cmocka_unit_test(a_kazoo_limit_lasts_as_long_as_its_folder),
        cmocka_unit_test(different_kinds_conflict_in_the_kazoo_layout),
        cmocka_unit_test(a_hand_over_costs_the_same_for_few_and_many),
        cmocka_unit_test(every_kind_heeds_a_polite_break),
        cmocka_unit_test(a_lock_cannot_become_a_token),
        cmocka_unit_test(the_session_follows_the_watchdog),
    };

    return cmocka_run_group_tests(tests, fixture_setup, fixture_teardown);
}
