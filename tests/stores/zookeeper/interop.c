/* SPDX-License-Identifier: MIT */
/*
 * Live Curator and Kazoo clients compete with Holdfast for the same names. Each holder checks who else is in the
 * critical section. Exclusive holders increment a counter, and no increment may be lost.
 *
 * Set HF_ROUNDS=10000 for the long run.
 */
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"

#define JARS                                                                                                           \
    "/usr/share/java/curator-recipes.jar:/usr/share/java/curator-framework.jar:/usr/share/java/curator-client.jar:"    \
    "/usr/share/java/zookeeper.jar:/usr/share/java/guava.jar:/usr/share/java/slf4j-nop.jar:"                           \
    "/usr/share/java/slf4j-api.jar"
#define LIMIT 3
#define THREADS 2
#define REPLY_TIMEOUT_S 150

typedef struct peer {
    pid_t pid;
    FILE *in, *out;
} peer;

static peer java, python;
static char folder[3300];
static int  rounds = 100;

static void run_peer(const char *const argv[], const int in[2], const int out[2], pid_t parent)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(1);
    dup2(in[0], 0);
    dup2(out[1], 1);
    execvp(argv[0], (char *const *)argv);
    _exit(127);
}

static bool read_line(const peer *p, char *line, int size)
{
    struct pollfd polled = {.fd = fileno(p->out), .events = POLLIN};
    int           timeout_s = rounds > 1000 ? 10 * REPLY_TIMEOUT_S : REPLY_TIMEOUT_S;

    if (poll(&polled, 1, timeout_s * 1000) != 1 || fgets(line, size, p->out) == NULL)
        return false;
    line[strcspn(line, "\n")] = '\0';
    return true;
}

static void peer_start(peer *p, const char *const argv[])
{
    int   in[2], out[2];
    pid_t parent = getpid();
    char  line[200];

    assert_int_equal(pipe2(in, O_CLOEXEC), 0);
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    p->pid = fork();
    if (p->pid == 0)
        run_peer(argv, in, out, parent);
    close(in[0]);
    close(out[1]);
    p->in = fdopen(in[1], "w");
    p->out = fdopen(out[0], "r");
    setvbuf(p->out, NULL, _IONBF, 0);
    assert_true(read_line(p, line, sizeof line));
    assert_string_equal(line, "ready");
}

static void peer_stop(peer *p)
{
    if (p->pid <= 0)
        return;
    fclose(p->in);
    fclose(p->out);
    kill(p->pid, SIGKILL);
    waitpid(p->pid, NULL, 0);
}

/* ---- the critical section ---- */

static const char *in_folder(const char *file, char *path)
{
    sprintf(path, "%s/%s", folder, file);
    return path;
}

static void write_counter(long value)
{
    char  path[3400];
    FILE *f = fopen(in_folder("counter", path), "we");

    fprintf(f, "%ld\n", value);
    fclose(f);
}

static long read_counter(void)
{
    char  path[3400];
    long  value = -1;
    FILE *f = fopen(in_folder("counter", path), "re");

    if (fscanf(f, "%ld", &value) != 1)
        value = -1;
    fclose(f);
    return value;
}

/* Counts the holders. Sets *writer if one of them, other than `mine`, is exclusive. */
static int count_holders(const char *mine, bool *writer)
{
    char           path[3400];
    DIR           *dir = opendir(in_folder("in", path));
    struct dirent *entry;
    int            count = 0;

    *writer = false;
    while ((entry = readdir(dir)) != NULL) {
        if (entry->d_name[0] == '.')
            continue;
        count++;
        *writer = *writer || (entry->d_name[0] == 'w' && strcmp(entry->d_name, mine) != 0);
    }
    closedir(dir);
    return count;
}

static const char *critical_section(const char *holder, bool exclusive, int limit)
{
    char path[3500], file[100], mine[60];
    bool writer;
    int  count, fd;

    snprintf(mine, sizeof mine, "%c-%s", exclusive ? 'w' : 'r', holder);
    snprintf(file, sizeof file, "in/%s", mine);
    fd = open(in_folder(file, path), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0)
        return "entered twice";
    close(fd);
    count = count_holders(mine, &writer);
    if (count > limit || writer)
        return "too many holders";
    if (exclusive)
        write_counter(read_counter() + 1);
    unlink(in_folder(file, path));
    return NULL;
}

/* ---- Holdfast's side ---- */

typedef struct competitor {
    const char *kind, *name, *options;
    int         number;
    long        exclusive;
    pthread_t   thread;
} competitor;

static const char *run_rounds(competitor *p, hf_lock *first, hf_lock *second)
{
    char holder[20];

    snprintf(holder, sizeof holder, "c-%d", p->number);
    for (int i = 0; i < rounds; i++) {
        bool        rw = strcmp(p->kind, "rw") == 0, permits = strcmp(p->kind, "semaphore") == 0;
        bool        exclusive = !permits && (!rw || i % 3 == 0);
        hf_lock    *lock = rw && !exclusive ? second : first;
        const char *error;
        hf_error    err;
        if (hf_acquire(lock, 60000, NULL, &err) != HF_OK)
            return strdup(err.text);
        error = critical_section(holder, exclusive, permits ? LIMIT : exclusive ? 1 : 1000);
        p->exclusive += exclusive;
        if (hf_release(lock, NULL) != HF_OK)
            return "lost";
        if (error != NULL)
            return error;
    }
    return NULL;
}

static void *competitor_main(void *arg)
{
    competitor *p = arg;
    hf_lock    *first = NULL, *second = NULL;
    hf_client  *client;
    const char *error;
    char        url[200];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/interop?%s", server.port, p->options);
    if (hf_open(&client, url, PATIENT_CLIENT, NULL) != HF_OK)
        return thread_error("cannot open");
    if (strcmp(p->kind, "semaphore") == 0)
        hf_semaphore(&first, client, p->name, LIMIT, NULL, NULL);
    else if (strcmp(p->kind, "rw") == 0)
        hf_writer(&first, client, p->name, NULL, NULL);
    else
        hf_mutex(&first, client, p->name, NULL, NULL);
    hf_reader(&second, client, p->name, NULL, NULL);
    error = run_rounds(p, first, second);
    hf_free(first);
    hf_free(second);
    hf_close(client, 1000);
    return error != NULL ? thread_error(error) : NULL;
}

/* Each name has a mark, which no library may take for a contender or a permit. */
static void assert_once(int expected, const char *name, const char *options)
{
    hf_client *client;
    char       url[200], path[100];

    snprintf(path, sizeof path, "/interop/%s", name);
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/interop?%s", server.port, options);
    assert_status(HF_OK, hf_open(&client, url, PATIENT_CLIENT, NULL));
    assert_status(expected, run_once(client, name, NULL));
    close_client(client);
    if (expected == HF_OK) /* the competitors begin without a folder */
        assert_int_equal(zoo_delete(raw, path, -1), ZOK);
}

static void compete_with(peer *p, const char *theirs, const char *kind, const char *name, const char *options)
{
    competitor competitors[THREADS];
    char       line[300], path[3400];
    long       exclusive = 0;
    void      *error;

    mkdir(in_folder("in", path), 0700);
    assert_once(HF_OK, name, options);
    write_counter(0);
    fprintf(p->in, "%s /interop/%s %d %d %s\n", theirs, name, rounds, THREADS, folder);
    fflush(p->in);
    for (int i = 0; i < THREADS; i++) {
        competitors[i] = (competitor){.kind = kind, .name = name, .options = options, .number = i};
        assert_int_equal(pthread_create(&competitors[i].thread, NULL, competitor_main, &competitors[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(competitors[i].thread, &error);
        if (error != NULL)
            print_error("%s: %s\n", name, (char *)error);
        assert_null(error);
        exclusive += competitors[i].exclusive;
    }
    assert_true(read_line(p, line, sizeof line));
    assert_string_equal(line, "done");
    if (strcmp(theirs, "writer") == 0)
        assert_int_equal(read_counter(), exclusive + (long)rounds * THREADS);
    else if (strcmp(kind, "semaphore") != 0) /* the peer made as many increments */
        assert_int_equal(read_counter(), 2 * exclusive);
    assert_int_equal(count_holders("", &(bool){false}), 0);
    assert_once(HF_DONE, name, options);
}

static void a_mutex_is_shared_with_curator(void **state)
{
    (void)state;
    compete_with(&java, "mutex", "mutex", "curator-mutex", "");
}

static void a_read_write_lock_is_shared_with_curator(void **state)
{
    (void)state;
    compete_with(&java, "rw", "rw", "curator-rw", "");
}

static void a_semaphore_is_shared_with_curator(void **state)
{
    (void)state;
    compete_with(&java, "semaphore", "semaphore", "curator-semaphore", "");
}

static void a_mutex_is_shared_with_kazoo_in_the_curator_layout(void **state)
{
    (void)state;
    compete_with(&python, "curator", "mutex", "kazoo-curator", "");
}

static void a_mutex_is_shared_with_kazoo(void **state)
{
    (void)state;
    compete_with(&python, "lock", "mutex", "kazoo-mutex", "layout=kazoo");
}

static void kazoo_writers_exclude_readers_and_writers(void **state)
{
    (void)state;
    compete_with(&python, "writer", "rw", "kazoo-rw", "layout=kazoo");
}

static void a_semaphore_is_shared_with_kazoo(void **state)
{
    (void)state;
    compete_with(&python, "semaphore", "semaphore", "kazoo-semaphore", "layout=kazoo");
}

static void peer_expect(peer *p, const char *request, const char *reply)
{
    char line[300];

    fprintf(p->in, "%s\n", request);
    fflush(p->in);
    assert_true(read_line(p, line, sizeof line));
    if (strncmp(line, reply, strlen(reply)) != 0)
        fail_msg("%s: '%s', not '%s'", request, line, reply);
}

static void peer_do(peer *p, const char *request)
{
    peer_expect(p, request, "done");
}

/* The first user sets the limit, be it Kazoo or Holdfast. The other counts its permits and rejects a different
 * limit. */
static void kazoo_and_holdfast_agree_on_permits_and_limit(void **state)
{
    (void)state;
    hf_client *client;
    hf_lock   *two, *one, *four, *theirs;
    hf_error   err;
    char       url[200];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/interop?layout=kazoo", server.port);
    assert_int_equal(hf_open(&client, url, PATIENT_CLIENT, NULL), HF_OK);
    two = must_semaphore(client, "ours", 3, HF_OPTIONS(.weight = 2));
    one = must_semaphore(client, "ours", 3, NULL);
    must_acquire(two, HF_NOWAIT);
    peer_expect(&python, "permit /interop/ours 4", "refused: Inconsistent max leases: 3");
    peer_do(&python, "permit /interop/ours 3");
    peer_expect(&python, "permit /interop/ours 3", "busy");
    assert_status(HF_BUSY, hf_acquire(one, HF_NOWAIT, NULL, &err));
    assert_true(strcmp(err.holder.host, "python") == 0 || err.holder.pid == getpid());
    must_hold(client, "ours", 2, 0);
    peer_do(&python, "unpermit");
    must_acquire(one, 20000);
    must_release(one);
    must_release(two);
    peer_do(&python, "permit /interop/theirs 2");
    four = must_semaphore(client, "theirs", 4, NULL);
    theirs = must_semaphore(client, "theirs", 2, NULL);
    assert_status(HF_ECONFLICT, hf_acquire(four, HF_NOWAIT, NULL, &err));
    assert_non_null(strstr(err.text, "limit 2, not 4"));
    must_acquire(theirs, HF_NOWAIT);
    peer_expect(&python, "permit /interop/theirs 2", "busy");
    must_release(theirs);
    peer_do(&python, "unpermit");
    must_hold(client, NULL, 0, 0);
    hf_free(two);
    hf_free(one);
    hf_free(four);
    hf_free(theirs);
    close_client(client);
}

/* Kazoo 2.8's readers wait for later writers too, and deadlock with them. So this case covers only readers that
 * already hold. */
static void a_kazoo_reader_excludes_only_writers(void **state)
{
    (void)state;
    hf_client *client;
    hf_lock   *reader, *writer;
    char       url[200];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/interop?layout=kazoo", server.port);
    assert_int_equal(hf_open(&client, url, PATIENT_CLIENT, NULL), HF_OK);
    reader = must_reader(client, "kazoo-read", NULL);
    writer = must_writer(client, "kazoo-read", NULL);
    peer_do(&python, "read /interop/kazoo-read");
    assert_status(HF_BUSY, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    must_acquire(reader, HF_NOWAIT);
    must_release(reader);
    peer_do(&python, "unread");
    must_acquire(writer, 20000);
    must_release(writer);
    hf_free(reader);
    hf_free(writer);
    close_client(client);
}

static int setup(void **state)
{
    char              port[16], here[3000];
    const char *const java_argv[] = {"java", "-Xmx96m", "-XX:+UseSerialGC",          "-XX:TieredStopAtLevel=1",
                                     "-cp",  JARS,      HF_TEST_SOURCE "/Peer.java", port,
                                     NULL};
    const char *const python_argv[] = {"/usr/bin/python3", "-B", HF_TEST_SOURCE "/peer.py", port, NULL};

    if (getenv("HF_ROUNDS") != NULL)
        rounds = atoi(getenv("HF_ROUNDS"));
    if (fixture_setup(state) != 0 || getcwd(here, sizeof here) == NULL)
        return -1;
    snprintf(folder, sizeof folder, "%s/inside-%d", here, (int)getpid());
    mkdir(folder, 0700);
    snprintf(port, sizeof port, "%d", server.port);
    peer_start(&java, java_argv);
    peer_start(&python, python_argv);
    return 0;
}

static int teardown(void **state)
{
    peer_stop(&java);
    peer_stop(&python);
    return fixture_teardown(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mutex_is_shared_with_curator),
        cmocka_unit_test(a_read_write_lock_is_shared_with_curator),
        cmocka_unit_test(a_semaphore_is_shared_with_curator),
        cmocka_unit_test(a_mutex_is_shared_with_kazoo_in_the_curator_layout),
        cmocka_unit_test(a_mutex_is_shared_with_kazoo),
        cmocka_unit_test(kazoo_writers_exclude_readers_and_writers),
        cmocka_unit_test(a_kazoo_reader_excludes_only_writers),
        cmocka_unit_test(a_semaphore_is_shared_with_kazoo),
        cmocka_unit_test(kazoo_and_holdfast_agree_on_permits_and_limit),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
