/* SPDX-License-Identifier: MIT */
/*
 * Feeds arbitrary rows and failures to every operation of both SQL engines. This file is the driver of
 * stores/database and the connection of stores/sqlite. Each operation must end with a documented and consistent
 * result, every transaction must be ended, and no sum may overflow.
 *
 * The first byte of the input selects the engine. The other bytes choose the requests and the replies.
 */
#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "faults/fuzz/fuzz.h"
#include "stores/sql/mysql/dialect.h"
#include "stores/sql/postgres/dialect.h"
#include "stores/sql/server/admin/sweep.h"
#include "stores/sql/server/database.h"
#include "stores/sql/sqlite/locks/transaction.h"

#define REQUESTS_MAX 24
#define CLAIMS 4
#define ALL_COLUMNS (HF__SQL_PLACE_COLUMNS + HF__SQL_HOLDER_COLUMNS + 1)
#define NAME "orders"

static fuzz_input input; /* the stubs also draw their replies from it */
static hf_claim   claims[CLAIMS];
static hf_id      client = {{0xc1}};
static int64_t    now_us;
static uint64_t   random_state;
static unsigned   repeats; /* number of retryable failures so far; each costs milliseconds */
static unsigned   completed;

/* ---- Deterministic clock and randomness -------------------------------------------------------------------------- */

static int64_t read_now(void)
{
    return now_us += 10;
}

static bool fill_random(void *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        ((uint8_t *)bytes)[i] =
            (uint8_t)((random_state = random_state * 6364136223846793005u + 1442695040888963407u) >> 56);
    return true;
}

static void post(void *core, const char *name, size_t name_len)
{
    (void)core;
    NEED(name == NULL || name_len > 0);
}

static void post_claim(void *core, const hf_id *claim)
{
    (void)core;
    NEED(claim != NULL);
}

static hf_store_env env = {.post = post,
                           .post_claim = post_claim,
                           .host = "host",
                           .program = "fuzz",
                           .note = "note",
                           .pid = 7,
                           .server_timeout_ms = 2000};

/* ---- Rows -------------------------------------------------------------------------------------------------------- */

static uint8_t choose(void)
{
    return fuzz_byte(&input);
}

/* A number that is small, near the clock, at a limit, or arbitrary. */
static int64_t pick_number(void)
{
    static const int64_t limits[] = {0,
                                     1,
                                     -1,
                                     2,
                                     HF_LIMIT_MAX,
                                     HF_LIMIT_MAX + 1,
                                     INT64_MAX,
                                     INT64_MAX - 1,
                                     INT64_MIN,
                                     INT64_MIN + 1,
                                     INT64_MAX / 16};
    uint8_t              choice = choose();

    if (choice < 100)
        return choice % 8;
    if (choice < 170)
        return now_us + (choice - 130) * INT64_C(1000000);
    if (choice < 240)
        return limits[choice % (sizeof limits / sizeof limits[0])];
    return (int64_t)((uint64_t)choose() << 56 | (uint64_t)choose() << 8 | choose());
}

/* The drivers give each column both as bytes and as a number; SQLite gives some only as a number. The buffer has the
 * exact size, so that a sanitizer detects a read past it. */
static hf__sql_value column_of(const void *bytes, size_t len, int64_t number)
{
    char *copy = malloc(len + (len == 0));

    NEED(copy != NULL);
    memcpy(copy, bytes, len);
    return (hf__sql_value){.type = HF__SQL_BYTES, .bytes = copy, .len = len, .number = number};
}

static hf__sql_value pick_text(size_t max)
{
    uint8_t bytes[256];
    size_t  len = choose() % max;

    for (size_t i = 0; i < len; i++)
        bytes[i] = choose();
    return column_of(bytes, len, pick_number());
}

static hf__sql_value pick_digits(void)
{
    char    digits[24];
    int64_t number = pick_number();
    int     len = snprintf(digits, sizeof digits, "%lld", (long long)number);

    return choose() % 16 == 0 ? column_of("", 0, number) : column_of(digits, (size_t)len, number);
}

static hf__sql_value pick_id(const hf_id *own)
{
    static const hf_id no_client, other = {{0x0e}};
    uint8_t            choice = choose();

    if (choice < 100)
        return column_of(own->bytes, sizeof own->bytes, 0);
    if (choice < 180)
        return column_of(other.bytes, sizeof other.bytes, 0);
    if (choice < 220)
        return column_of(no_client.bytes, sizeof no_client.bytes, 0);
    return pick_text(40);
}

/* The column groups `place` and `holder`, followed by the clock or the name. */
static hf__sql_value pick_column(int i)
{
    switch (i) {
    case 1:
        return pick_id(&claims[choose() % CLAIMS].id);
    case 7:
        return pick_id(&client);
    case HF__SQL_PLACE_COLUMNS:
    case HF__SQL_PLACE_COLUMNS + 1:
    case HF__SQL_PLACE_COLUMNS + 2:
        return pick_text(200);
    case HF__SQL_PLACE_COLUMNS + 5:
        return choose() % 2 ? column_of(NAME, sizeof NAME - 1, 0) : pick_digits();
    default:
        return pick_digits();
    }
}

static int pick_count(int wanted)
{
    uint8_t choice = choose();

    return choice < 200 ? wanted : 1 + choice % HF__COLUMNS_MAX;
}

/* Passes one row, usually with `wanted` columns. Returns false if the callback wants no more. */
static bool emit_row(hf__sql_row_fn *row, void *arg, int wanted)
{
    int            count = pick_count(wanted);
    hf__sql_value *columns = malloc((size_t)count * sizeof *columns);
    bool           more = true;

    NEED(columns != NULL);
    for (int i = 0; i < count; i++)
        columns[i] = wanted == 1 && choose() % 2 ? pick_id(&claims[0].id) : pick_column(i);
    if (row != NULL)
        more = row(arg, columns, count);
    for (int i = 0; i < count; i++)
        free((void *)columns[i].bytes);
    free(columns);
    return more;
}

/* ---- The mock driver --------------------------------------------------------------------------------------------- */

static int stub_connect(void *conn, void *target, const hf__patience *patience, hf_error *err)
{
    (void)target;
    NEED(*(int *)conn == 0 && patience->deadline_us > 0);
    if (choose() > 250)
        return hf__fail(err, HF_EUNREACHABLE, "injected connect failure");
    *(int *)conn = 1;
    return HF_OK;
}

static void stub_cancel_by(void *conn, int stop_fd)
{
    NEED(*(int *)conn == 1 && stop_fd >= 0);
}

static void stub_close(void *conn)
{
    NEED(*(int *)conn == 1);
}

static bool stub_ended(void *conn, int64_t deadline_us)
{
    NEED(*(int *)conn == 1 && deadline_us > 0);
    return choose() > 250;
}

static int stub_fail(hf__reply *reply, hf_error *err)
{
    reply->error_class = 1 + choose() % HF__ERROR_REFUSED;
    if ((reply->error_class == HF__ERROR_RETRY && ++repeats > 1) || reply->error_class == HF__ERROR_NONE)
        reply->error_class = HF__ERROR_REFUSED;
    return hf__fail(err, reply->error_class == HF__ERROR_REFUSED ? HF_EREFUSED : HF_EUNREACHABLE, "injected failure");
}

static int stub_exchange(void *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    static const int wanted[] = {1, 1, 2, ALL_COLUMNS};
    bool             version = memmem(text, len, "version", 7) != NULL;

    NEED(*(int *)conn == 1 && len == strlen(text) && deadline_us > 0);
    if (version && choose() < 250) { /* otherwise almost every run would fail at open */
        hf__sql_value row[] = {HF__BYTES("1", 1), HF__NUMBER(now_us), HF__NUMBER(0), HF__BYTES("fuzz", 4)};
        if (reply->row != NULL)
            reply->row(reply->arg, row, 4);
        return HF_OK;
    }
    for (uint8_t rows = choose() % 8; rows > 0; rows--)
        emit_row(reply->row, reply->arg, choose() % 4 ? ALL_COLUMNS : wanted[choose() % 4]);
    for (size_t i = 0; i < reply->capacity; i++)
        reply->changed[i] = choose() < 200 ? 1 : choose() % 4 - 1;
    return choose() > 240 ? stub_fail(reply, err) : HF_OK;
}

static hf__driver driver = {
    .name = "fuzz",
    .size = sizeof(int),
    .connect = stub_connect,
    .cancel_by = stub_cancel_by,
    .close = stub_close,
    .ended = stub_ended,
    .exchange = stub_exchange,
};

/* ---- The mock connection ----------------------------------------------------------------------------------------- */

typedef struct connection {
    bool begun, writes;
} connection;

static int maybe_fail(hf_error *err)
{
    return choose() > 250 ? hf__fail(err, HF_EUNREACHABLE, "injected failure") : HF_OK;
}

static int conn_begin(void *arg, bool write, int64_t deadline_us, hf_error *err)
{
    connection *conn = arg;

    NEED(!conn->begun && deadline_us > 0);
    if (maybe_fail(err) != HF_OK)
        return HF_EUNREACHABLE;
    *conn = (connection){.begun = true, .writes = write};
    return HF_OK;
}

/* The engine must also roll back after a failed commit. */
static int conn_commit(void *arg, hf_error *err)
{
    connection *conn = arg;

    NEED(conn->begun);
    if (maybe_fail(err) != HF_OK)
        return HF_EUNREACHABLE;
    conn->begun = false;
    return HF_OK;
}

static void conn_rollback(void *arg)
{
    ((connection *)arg)->begun = false;
}

static int conn_sync(void *arg, hf_error *err)
{
    NEED(!((connection *)arg)->begun);
    return maybe_fail(err);
}

static int conn_now(void *arg, int64_t *now, hf_error *err)
{
    NEED(((connection *)arg)->begun);
    *now = read_now();
    return maybe_fail(err);
}

static int conn_ticket(void *arg, const char *name, size_t len, int64_t above, int64_t *ticket, hf_error *err)
{
    connection *conn = arg;

    NEED(conn->begun && conn->writes && len == strlen(name) && above >= 0 && above < INT64_MAX);
    *ticket = above + 1;
    return maybe_fail(err);
}

static int conn_run(void *arg, int statement, const hf__sql_value *args, int count, hf__sql_row_fn *row, void *row_arg,
                    int64_t *changed, hf_error *err)
{
    static const int wanted[HF__SQL_STATEMENTS] = {[HF__SQL_QUEUE] = HF__SQL_PLACE_COLUMNS,
                                                   [HF__SQL_HOLDER] = HF__SQL_HOLDER_COLUMNS,
                                                   [HF__SQL_INSPECT] = 1,
                                                   [HF__SQL_FIND] = 1,
                                                   [HF__SQL_NAME] = ALL_COLUMNS,
                                                   [HF__SQL_CLAIMS_END] = 1,
                                                   [HF__SQL_CLAIMS] = ALL_COLUMNS};
    connection      *conn = arg;

    NEED(conn->begun && statement >= 0 && statement < HF__SQL_STATEMENTS && (count == 0 || args != NULL));
    NEED(wanted[statement] > 0 || conn->writes);
    for (uint8_t rows = wanted[statement] > 0 ? choose() % 8 : 0; rows > 0; rows--)
        if (!emit_row(row, row_arg, wanted[statement]))
            break;
    if (changed != NULL)
        *changed = choose() % 3;
    return maybe_fail(err);
}

static int conn_require_room(void *conn, int64_t bytes, hf_error *err)
{
    NEED(conn != NULL && bytes > 0);
    return maybe_fail(err);
}

static const hf__txn_conn_ops conn_ops = {
    .begin = conn_begin,
    .commit = conn_commit,
    .rollback = conn_rollback,
    .sync = conn_sync,
    .require_room = conn_require_room,
    .now = conn_now,
    .ticket = conn_ticket,
    .run = conn_run,
};

static hf__liveness_state is_alive(void *owner, const hf__liveness *liveness)
{
    NEED(owner != NULL && liveness->inode != 0);
    return (hf__liveness_state)(choose() % 3);
}

static bool add_waiter(void *owner, const hf_claim *claim, const hf__liveness *clients, size_t count)
{
    NEED(owner != NULL && claim != NULL && (count == 0 || clients != NULL));
    return choose() < 250;
}

static void remove_waiter(void *owner, const hf_claim *claim)
{
    NEED(owner != NULL && claim != NULL);
}

static const hf__txn_hooks hooks = {.alive = is_alive, .add_waiter = add_waiter, .remove_waiter = remove_waiter};

/* ---- Results ----------------------------------------------------------------------------------------------------- */

static void check_holder(const hf_holder *holder)
{
    NEED(memchr(holder->host, '\0', sizeof holder->host) != NULL);
    NEED(memchr(holder->program, '\0', sizeof holder->program) != NULL);
    NEED(memchr(holder->note, '\0', sizeof holder->note) != NULL);
    NEED(holder->left_ms >= 0);
}

static void check_verdict(const hf_request *request)
{
    const hf_verdict *verdict = &request->verdict;

    check_holder(&verdict->holder);
    NEED(verdict->answer >= HF_REFUSED && verdict->answer <= HF_CONFLICTED);
    NEED(verdict->lease_ms >= 0 && verdict->place >= 0 && verdict->again_ms >= 0 && verdict->removed >= 0);
    if (verdict->answer == HF_GRANTED)
        NEED(verdict->fence >= 0);
    if (verdict->answer == HF_REFUSED && request->verb == HF_VERB_ATTEMPT)
        NEED(verdict->again_ms > 0 && (verdict->place == 0 || request->attempt.queue || request->claim->cookie != 0));
    if (verdict->answer == HF_CONFLICTED)
        NEED(request->err.text[0] != '\0');
}

static void check_result(const hf_request *request)
{
    bool broken = request->verb == HF_VERB_ATTEMPT && request->status == HF_CANCELLED; /* contract 14 */

    NEED(broken || (request->status <= HF_OK && request->status >= HF_ECLOSED));
    NEED(memchr(request->err.text, '\0', sizeof request->err.text) != NULL);
    if (request->status != HF_OK)
        NEED(request->err.status == request->status && request->err.text[0] != '\0');
    else
        check_verdict(request);
    for (size_t i = 0; request->verb == HF_VERB_RENEW && i < request->renew.count; i++)
        NEED(request->renew.renewals[i].answer >= HF_RENEWAL_UNKNOWN &&
             request->renew.renewals[i].answer <= HF_RENEWAL_GONE);
}

static bool take_entry(const hf_entry *entry, void *arg)
{
    hf_id id;

    (void)arg;
    check_holder(&entry->holder);
    NEED(entry->name != NULL && entry->name[entry->name_len] == '\0' && entry->held == (entry->place == 0));
    NEED(hf__id_parse(&id, entry->claim) && entry->place >= 0 && entry->weight >= 1);
    NEED(entry->limit >= 0 && entry->limit <= HF_LIMIT_MAX);
    return choose() < 250;
}

static void done(hf_request *request)
{
    (void)request;
    completed++;
}

/* ---- Requests ---------------------------------------------------------------------------------------------------- */

static void make_claims(void)
{
    static const int kinds[CLAIMS] = {HF_KIND_MUTEX, HF_KIND_RW, HF_KIND_RW, HF_KIND_SEMAPHORE};
    static const int modes[CLAIMS] = {HF_MODE_EXCLUSIVE, HF_MODE_SHARED, HF_MODE_EXCLUSIVE, HF_MODE_COUNTED};

    for (size_t i = 0; i < CLAIMS; i++)
        claims[i] = (hf_claim){.id = {{(uint8_t)(i + 1)}},
                               .name = NAME,
                               .name_len = sizeof NAME - 1,
                               .kind = kinds[i],
                               .mode = modes[i],
                               .limit = i == 3 ? 5 : 0,
                               .weight = i == 3 ? 2 : 1,
                               .lease_ms = 30000};
}

static void make_request(hf_request *request, hf_renewal renewals[2])
{
    static const int verbs[] = {HF_VERB_ATTEMPT, HF_VERB_ATTEMPT, HF_VERB_ATTEMPT, HF_VERB_RELEASE,
                                HF_VERB_RENEW,   HF_VERB_LIST,    HF_VERB_BREAK};
    uint8_t          how = choose(), which = choose();

    *request = (hf_request){.verb = verbs[how % (sizeof verbs / sizeof verbs[0])],
                            .deadline_us = now_us + INT64_C(2000000),
                            .claim = &claims[which % CLAIMS],
                            .not_after_us = how & 128 ? now_us : 0,
                            .name = which & 4 ? NULL : NAME,
                            .driven = true,
                            .done = done};
    request->name_len = request->name != NULL ? strlen(request->name) : 0;
    if (request->verb == HF_VERB_BREAK && request->name == NULL)
        request->verb = HF_VERB_LIST;
    if (request->verb == HF_VERB_ATTEMPT)
        request->attempt.queue = how & 8;
    if (request->verb == HF_VERB_RELEASE)
        request->release = (hf_release_part){
            .unanswered = how & 16, .to_shared = which % CLAIMS == 2 && how & 32, .keep_ms = how & 64 ? 1000 : 0};
    if (request->verb == HF_VERB_BREAK)
        request->breaking.claim_hex = which & 8 ? "01000000000000000000000000000000" : NULL;
    if (request->verb == HF_VERB_LIST)
        request->list.each = take_entry;
    if (request->verb != HF_VERB_RENEW)
        return;
    renewals[0] = (hf_renewal){.claim = &claims[which % CLAIMS], .lease_ms = how & 8 ? 0 : 30000};
    renewals[1] = (hf_renewal){.claim = &claims[(which + 1) % CLAIMS], .lease_ms = how & 16 ? 0 : 30000};
    request->renew.renewals = renewals;
    request->renew.count = 2;
}

/* ---- The engine of stores/sql/server ----------------------------------------------------------------------------- */

static void fuzz_database_engine(uint8_t choice)
{
    hf_store_ops ops = {.scheme = "fuzz"};
    hf__db   db = {.base = {.ops = &ops, .env = &env}, .driver = &driver, .url = "fuzz://server", .create = choice & 4};
    hf_error err = {0};
    hf_renewal renewals[2];
    hf_request request;

    driver.dialect = choice & 8 ? &hf__postgres_dialect : &hf__mysql_dialect;
    db.connections = HF__POOL_SIZE;
    db.named_locks = !(choice & 8) && choice & 16;
    db.has_notify = choice & 8 && choice & 16;
    if (hf__db_open(&db, &err) != HF_OK) { /* a failed open cleans up by itself */
        NEED(err.status < 0 && err.text[0] != '\0');
        return;
    }
    db.poller.closing = true; /* its thread would draw from the input too */
    for (int i = 0; i < REQUESTS_MAX && input.at < input.end; i++) {
        unsigned before = completed;
        make_request(&request, renewals);
        hf__db_begin(&db.base, &request);
        hf__db_drive(&db.base, &request);
        NEED(completed == before + 1);
        check_result(&request);
        hf__db_clock_us(&db.base);
        if (choose() < 32) {
            hf__db_conn *conn;
            hf__batch    batch;
            if (hf__db_checkout(&db, HF__POOL_ANY, request.deadline_us, &conn, &batch, &err) != HF_OK)
                continue;
            (void)hf__db_sweep(&db, conn, 1000, 1000, request.deadline_us, &err);
            hf__db_checkin(&db, conn, &batch);
        }
    }
    hf__db_close(&db);
}

/* ---- The engine of stores/sql/sqlite ----------------------------------------------------------------------------- */

static int run_transaction(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes)
{
    hf__listing  listing = {.items = NULL};
    hf__sql_page page;

    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        return hf__txn_attempt(txn, request, wakes);
    case HF_VERB_RELEASE:
        return hf__txn_release(txn, request, wakes);
    case HF_VERB_RENEW:
        return hf__txn_renew(txn, request);
    case HF_VERB_BREAK:
        return hf__txn_break(txn, request, wakes);
    default:
        hf__sql_page_init(&page, request);
        return hf__listing_deliver(&listing, request, hf__txn_list(txn, request, &page, &listing));
    }
}

static void fuzz_sqlite_engine(void)
{
    connection    conn = {.begun = false};
    hf__txn       txn = {.ops = &conn_ops, .conn = &conn, .hooks = &hooks, .owner = &conn, .env = &env};
    hf__txn_wakes wakes = {.list = NULL};
    hf_renewal    renewals[2];
    hf_request    request;
    hf_error      err = {0};

    txn.self = (hf__liveness){.client = client, .device = 1, .inode = 2};
    for (int i = 0; i < REQUESTS_MAX && input.at < input.end; i++) {
        make_request(&request, renewals);
        request.status = run_transaction(&txn, &request, &wakes);
        NEED(!conn.begun);
        check_result(&request);
        if (choose() < 32)
            (void)hf__txn_reap(&txn, NAME, sizeof NAME - 1, now_us + 1000000, &wakes, &err);
        NEED(!conn.begun);
    }
    free(wakes.list);
    hf__txn_finish(&txn);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const hf__clock clock = {read_now, read_now};

    input = (fuzz_input){data, data + size};
    random_state = 1;
    repeats = 0;
    now_us = INT64_C(1800000000000000);
    env.client = client;
    hf__clock_replace(&clock);
    hf__random_replace(fill_random);
    make_claims();
    if (choose() & 1)
        fuzz_sqlite_engine();
    else
        fuzz_database_engine(size > 0 ? data[0] : 0);
    hf__clock_replace(NULL);
    hf__random_replace(NULL);
    return 0;
}
