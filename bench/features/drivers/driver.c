/* SPDX-License-Identifier: MIT */
/* The driver for C, with libpq and libmariadb. protocol.py describes what it does. */
#include <holdfast/libpq.h>
#include <holdfast/mysql.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { NAME_SIZE = 64, NAMES_MAX = 200, CALLERS_MAX = 64, WAIT_MS = 10000, HOUR_MS = 3600000 };

typedef struct call {
    char  name[NAME_SIZE];
    long  size;
    char *sql;
    long (*work)(void);
} call;

typedef long operation(const call *c);

static hf_client             *client;
static PGconn                *postgresql;
static MYSQL                 *mysql;
static hf_db                  db;
static _Thread_local hf_error error;
static char                   result[HF_RESULT_MAX];
static long                   filled;

static _Noreturn void fail(const char *what, const char *reason)
{
    printf("failed %s: %s\n", what, reason);
    _Exit(1);
}

static void must(int status)
{
    if (status != HF_OK)
        fail(hf_status_name(status), error.text);
}

static long now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000L + now.tv_nsec;
}

static long number(const char *text)
{
    return strtol(text, NULL, 10);
}

/* ---- The store's locks ---- */

static long use(hf_lock *lock, const call *c)
{
    must(hf_acquire(lock, WAIT_MS, NULL, &error));
    long yield = c->work();
    must(hf_release(lock, &error));
    hf_free(lock);
    return yield;
}

static hf_lock *new_mutex(const char *name, const hf_options *options)
{
    hf_lock *lock;

    must(hf_mutex(&lock, client, name, options, &error));
    return lock;
}

static long mutex(const call *c)
{
    return use(new_mutex(c->name, NULL), c);
}

static long fair(const call *c)
{
    return use(new_mutex(c->name, HF_OPTIONS(.fair = true)), c);
}

static long reader(const call *c)
{
    hf_lock *lock;

    must(hf_reader(&lock, client, c->name, NULL, &error));
    return use(lock, c);
}

static long writer(const call *c)
{
    hf_lock *lock;

    must(hf_writer(&lock, client, c->name, NULL, &error));
    return use(lock, c);
}

static long semaphore(const call *c)
{
    hf_lock *lock;

    must(hf_semaphore(&lock, client, c->name, 5, NULL, &error));
    return use(lock, c);
}

/* The names last until the next call. */
static const char **names_of(const call *c)
{
    static char        texts[NAMES_MAX][2 * NAME_SIZE];
    static const char *names[NAMES_MAX];

    for (int i = 0; i < c->size; i++) {
        snprintf(texts[i], sizeof texts[i], "%s:%d", c->name, i);
        names[i] = texts[i];
    }
    return names;
}

static long set(const call *c)
{
    const char **names = names_of(c);
    hf_lock     *members[NAMES_MAX], *all;
    long         count = c->size;

    for (long i = 0; i < count; i++)
        members[i] = new_mutex(names[i], NULL);
    must(hf_all(&all, members, (size_t)count, NULL, &error));
    long yield = use(all, c);
    for (long i = 0; i < count; i++)
        hf_free(members[i]);
    return yield;
}

static long reenter(const call *c)
{
    hf_lock *lock = new_mutex(c->name, NULL);

    for (long i = 0; i <= c->size; i++)
        must(hf_acquire(lock, WAIT_MS, NULL, &error));
    for (long i = 0; i <= c->size; i++)
        must(hf_release(lock, &error));
    hf_free(lock);
    return 1;
}

static long do_once(const call *c, const hf_once_options *options)
{
    hf_lock *job;

    must(hf_once(&job, client, c->name, options, NULL, &error));
    int status = hf_acquire(job, WAIT_MS, NULL, &error);
    if (status != HF_DONE) {
        must(status);
        must(hf_complete(job, result, (size_t)c->size, &error));
    } else if (hf_result(job, result, sizeof result) != c->size) {
        fail("once", "the result is wrong");
    }
    hf_free(job);
    return status == HF_OK;
}

static long once(const call *c)
{
    return do_once(c, HF_ONCE_OPTIONS(.keep_ms = HOUR_MS));
}

static long period(const call *c)
{
    return do_once(c, HF_ONCE_OPTIONS(.every = "0 3 * * *", .zone = "UTC"));
}

/* ---- Transactions ---- */

static long execute(const char *statement)
{
    long selected = 0;

    if (postgresql != NULL) {
        PGresult *rows = PQexec(postgresql, statement);
        if (PQresultStatus(rows) == PGRES_TUPLES_OK)
            selected = number(PQgetvalue(rows, 0, 0));
        else if (PQresultStatus(rows) != PGRES_COMMAND_OK)
            fail(statement, PQerrorMessage(postgresql));
        PQclear(rows);
        return selected;
    }
    if (mysql_query(mysql, statement) != 0)
        fail(statement, mysql_error(mysql));
    MYSQL_RES *rows = mysql_store_result(mysql);
    if (rows != NULL)
        selected = number(mysql_fetch_row(rows)[0]);
    mysql_free_result(rows);
    return selected;
}

static long sql(const call *c)
{
    char *copy = strdup(c->sql), *rest = copy;
    long  total = 0;

    while (rest != NULL)
        total += execute(strsep(&rest, ";"));
    free(copy);
    return total;
}

static int update(hf_tx *tx, void *statement)
{
    return hf_tx_sql(tx, statement, NULL, 0);
}

static long lock_in(const call *c)
{
    execute("BEGIN");
    must(hf_lock_in(db, names_of(c), (size_t)c->size, WAIT_MS, HF_LOCK_IN_OPTIONS(.work = update, .arg = c->sql),
                    &error));
    execute("COMMIT");
    return 1;
}

static long share_in(const call *c)
{
    execute("BEGIN");
    must(hf_lock_in(
        db, NULL, 0, WAIT_MS,
        HF_LOCK_IN_OPTIONS(.work = update, .arg = c->sql, .shared = names_of(c), .shared_count = (size_t)c->size),
        &error));
    execute("COMMIT");
    return 1;
}

static long guard(const call *c)
{
    must(hf_transact(client, names_of(c), (size_t)c->size, WAIT_MS, db, update, c->sql, NULL, NULL, &error));
    return 1;
}

static int update_with_result(hf_tx *tx, void *arg)
{
    const call *c = arg;

    update(tx, c->sql);
    return hf_tx_result(tx, result, (size_t)c->size);
}

static long key(const call *c)
{
    hf_outcome outcome = HF_OUTCOME_INIT;
    call       own = *c;

    must(hf_transact(NULL, NULL, 0, WAIT_MS, db, update_with_result, &own, HF_TX_OPTIONS(.key = c->name), &outcome,
                     &error));
    long yield = outcome.ran && outcome.result_len == (size_t)c->size;
    hf_outcome_free(&outcome);
    return yield;
}

/* ---- Listings ---- */

/* The locks have fixed leases, so that no renewal disturbs a measurement. Their handles last until the process ends. */
static long fill(const call *c)
{
    for (call job = {.size = 50}; filled < c->size; filled++) {
        snprintf(job.name, sizeof job.name, "held:%ld:0", filled);
        must(hf_acquire(new_mutex(job.name, HF_OPTIONS(.lease_ms = HOUR_MS)), WAIT_MS, NULL, &error));
        snprintf(job.name, sizeof job.name, "done:%ld", filled);
        once(&job);
        snprintf(job.name, sizeof job.name, "daily:%ld", filled);
        if (filled % 10 == 0)
            period(&job);
    }
    return 1;
}

static bool count_lock(const hf_entry *entry, void *count)
{
    *(long *)count += entry->held;
    return true;
}

static bool count_mark(const hf_mark *mark, void *count)
{
    *(long *)count += mark->name_len > 5 && memcmp(mark->name, "done:", 5) == 0;
    return true;
}

static bool count_job(const hf_job *job, void *count)
{
    *(long *)count += job->name_len > 0;
    return true;
}

static long holders(const call *c)
{
    long count = 0;

    must(hf_list(client, c != NULL ? c->name : NULL, count_lock, &count, &error));
    return count;
}

static long list_locks(const call *c)
{
    (void)c;
    return holders(NULL);
}

static long list_marks(const call *c)
{
    long count = 0;

    (void)c;
    must(hf_list_marks(client, NULL, count_mark, &count, &error));
    return count;
}

static long list_jobs(const call *c)
{
    long count = 0;

    (void)c;
    must(hf_list_jobs(client, NULL, count_job, &count, &error));
    return count;
}

/* ---- The protocol ---- */

static operation *operation_of(const char *name)
{
    static const struct {
        const char *name;
        operation  *call;
    } all[] = {{"mutex", mutex},
               {"fair", fair},
               {"reader", reader},
               {"writer", writer},
               {"semaphore", semaphore},
               {"set", set},
               {"reenter", reenter},
               {"once", once},
               {"period", period},
               {"sql", sql},
               {"lock-in", lock_in},
               {"share-in", share_in},
               {"guard", guard},
               {"key", key},
               {"fill", fill},
               {"holders", holders},
               {"list-locks", list_locks},
               {"list-marks", list_marks},
               {"list-jobs", list_jobs}};

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (strcmp(all[i].name, name) == 0)
            return all[i].call;
    fail(name, "there is no such operation");
}

static long do_nothing(void)
{
    return 1;
}

static long await_release(void)
{
    char line[16];

    printf("ok %ld\n", now_ns());
    return fgets(line, sizeof line, stdin) != NULL ? now_ns() : 0;
}

typedef struct run {
    operation  *operation;
    call        call;
    long        end_ns;
    atomic_long calls, yields;
} run;

static void *repeat(void *arg)
{
    static atomic_long serial;
    run               *r = arg;
    call               c = r->call;
    size_t             len = strlen(c.name);

    do {
        if (c.name[len - 1] == '+')
            snprintf(c.name + len, sizeof c.name - len, "%ld", ++serial);
        r->yields += r->operation(&c);
        r->calls++;
    } while (now_ns() < r->end_ns);
    return NULL;
}

static void time_run(char *words[])
{
    pthread_t threads[CALLERS_MAX];
    long      others = number(words[4]) - 1, began = now_ns();
    run       r = {.operation = operation_of(words[1]),
                   .call = {.size = number(words[3]), .sql = words[6], .work = do_nothing},
                   .end_ns = began + number(words[5]) * 1000000};

    snprintf(r.call.name, sizeof r.call.name, "%s", words[2]);
    for (long i = 0; i < others; i++)
        if (pthread_create(&threads[i], NULL, repeat, &r) != 0)
            fail("run", "cannot start a thread");
    repeat(&r);
    for (long i = 0; i < others; i++)
        pthread_join(threads[i], NULL);
    printf("ok %ld %ld %ld\n", r.calls, r.yields, now_ns() - began);
}

static void open_all(const char *store, const char *database)
{
    char user[32], host[32], port[8], name[32];

    must(hf_open(&client, store, NULL, &error));
    if (sscanf(database, "mysql://%31[^@]@%31[^:]:%7[^/]/%31s", user, host, port, name) == 4) {
        mysql = mysql_init(NULL);
        if (mysql_real_connect(mysql, host, user, NULL, name, (unsigned)number(port), NULL, CLIENT_MULTI_STATEMENTS) ==
            NULL)
            fail(database, mysql_error(mysql));
        db = hf_mysql(mysql);
    } else if (strcmp(database, "-") != 0) {
        postgresql = PQconnectdb(database);
        db = hf_libpq(postgresql);
    }
    puts("ok");
}

static void close_all(void)
{
    hf_close(client, WAIT_MS);
    PQfinish(postgresql);
    mysql_close(mysql);
    postgresql = NULL;
    mysql = NULL;
    filled = 0;
    puts("ok");
}

int main(void)
{
    static char line[16384];

    setlinebuf(stdout);
    memset(result, 'x', sizeof result);
    while (fgets(line, sizeof line, stdin) != NULL) {
        char *words[7], *rest = line;

        for (int i = 0; i < 7; i++)
            words[i] = strsep(&rest, i < 6 ? " \n" : "\n");
        if (strcmp(line, "open") == 0)
            open_all(words[1], words[2]);
        else if (strcmp(line, "close") == 0)
            close_all();
        else if (strcmp(line, "hold") == 0)
            printf("ok %ld\n", use(new_mutex(words[2], NULL), &(call){.work = await_release}));
        else
            time_run(words);
    }
    return 0;
}
