// SPDX-License-Identifier: MIT
// Tests <holdfast.hpp> and <holdfast/transaction.hpp> on one store: test_api-cxx URL
#include <holdfast.hpp>
#include <holdfast/sqlite3.h>
#include <holdfast/transaction.hpp>

#include <atomic>
#include <cstdlib>
#include <future>
#include <mutex>
#include <shared_mutex>
#include <thread>

using namespace std::chrono_literals;
using std::chrono::steady_clock;

#define EXPECT(condition) expect(static_cast<bool>(condition), #condition, __LINE__)
#define EXPECT_THROW(status, call) EXPECT(status_of([&] { static_cast<void>(call); }) == (status))

static_assert(std::is_nothrow_move_constructible_v<holdfast::grant> && !std::is_copy_constructible_v<holdfast::grant>);

static void expect(bool condition, const char *text, int line)
{
    if (!condition)
        throw std::logic_error("line " + std::to_string(line) + ": " + text);
}

template <class Call> static int status_of(Call call)
try {
    call();
    return HF_OK;
} catch (const holdfast::error &failure) {
    return failure.status();
}

static void standard_locks_work(const holdfast::client &a, const holdfast::client &b)
{
    holdfast::mutex        one(a, "one"), two(a, "two"), rival(b, "one");
    holdfast::shared_mutex list(a, "list"), other_list(b, "list");
    {
        const std::scoped_lock both(one, two);
        EXPECT(one.left() > 0ms && one.stamp() != two.stamp());
        EXPECT(!std::unique_lock(rival, 20ms) && !rival.try_lock_until(steady_clock::time_point::min()));
        EXPECT_THROW(HF_BUSY, rival.acquire(-1s));
    }
    EXPECT(std::unique_lock(rival, std::chrono::hours::max()));
    const std::shared_lock reading(list);
    EXPECT(std::shared_lock(other_list, steady_clock::now() - 1s) && std::shared_lock(other_list, 10s));
    EXPECT(!other_list.try_lock());
    EXPECT_THROW(HF_WOULD_DEADLOCK, list.lock());
    EXPECT_THROW(HF_EINVALID, holdfast::mutex(a, std::string("a\0b", 3)));
}

static void grants_cross_threads(const holdfast::client &a)
{
    const holdfast::shared_mutex list(a, "grants");
    holdfast::grant              grant = list.acquire(20s);

    EXPECT(!list.try_acquire_shared());
    grant.downgrade();
    EXPECT(list.acquire_shared(20s) && !list.try_acquire());
    std::thread([moved = std::move(grant)]() mutable { moved.release(); }).join();
    grant = list.acquire(20s);
    grant = holdfast::mutex(a, "outlives its lock").acquire();
    grant.renew();
    EXPECT(!grant.lost() && list.try_acquire(20s));
}

static void a_loss_is_never_silent(const char *url)
{
    int                      reports = 0;
    std::atomic<int>         losses{0};
    holdfast::client_options settings;
    holdfast::options        brief;

    settings.on_release_error = [&](const holdfast::error &failure) { reports += failure.status() == HF_LOST; };
    brief.lease = 2s;
    brief.on_lost = [&] { losses++; };
    const holdfast::client client(url, settings);
    holdfast::mutex        locked(client, "lost-1", brief);
    {
        const std::scoped_lock lock(locked);
        const holdfast::grant  dropped = holdfast::mutex(client, "lost-2", brief).acquire();
        holdfast::grant        released = holdfast::mutex(client, "lost-3", brief).acquire();
        while (losses < 3)
            std::this_thread::sleep_for(10ms);
        EXPECT(dropped.lost());
        EXPECT_THROW(HF_LOST, released.release());
        EXPECT_THROW(HF_NOT_OWNER, released.release());
    }
    EXPECT(reports == 2);
}

static void stops_end_waits(const holdfast::client &a)
{
    const holdfast::mutex mutex(a, "stops");
    const holdfast::grant held = mutex.acquire();
    hf_stop               stop = HF_STOP_INIT;

    hf_stop_request(&stop);
    EXPECT_THROW(HF_CANCELLED, mutex.acquire(holdfast::forever, &stop));
#ifdef __cpp_lib_jthread
    bool stopped = false;
    {
        const std::jthread waiter([&](const std::stop_token &token) { stopped = !mutex.try_acquire(1h, token); });
        std::this_thread::sleep_for(50ms);
    }
    EXPECT(stopped);
#endif
}

static void work_is_done_once_and_guarded(const holdfast::client &a)
{
    const std::string    name = "once-" + std::to_string(std::chrono::system_clock::now().time_since_epoch().count());
    const holdfast::once job(a, name, {1h});
    std::string          stale;

    EXPECT_THROW(HF_EREFUSED, job.run([&](const holdfast::grant &grant) {
        stale = grant.stamp();
        throw holdfast::error(HF_EREFUSED, "the work has failed");
    }));
    const auto work = [&](const holdfast::grant &grant) {
        holdfast::guard_replace(name, grant.stamp(), "content");
        return "receipt";
    };
    EXPECT(job.run(work).ran && !job.run(work).ran && job.run(work).result == "receipt");
    EXPECT_THROW(HF_STALE, holdfast::guard_file(name, stale));
    EXPECT_THROW(HF_EINVALID, holdfast::once(a, name).run(work));
    EXPECT_THROW(HF_EINVALID, holdfast::guard_schema("oracle"));
}

static void a_null_pointer_is_no_result()
{
    const holdfast::once job(holdfast::client("memory:"), "text", {1h});

    EXPECT_THROW(HF_EINVALID, job.run([](const holdfast::grant &) -> const char * { return nullptr; }));
    EXPECT(job.run([](const holdfast::grant &) { return std::string_view("1001"); }).result == "1001");
}

// Another connection keeps the store's file locked until the client has seen its completion fail.
static void a_mark_outlasts_a_short_outage()
{
    holdfast::client_options impatient;
    impatient.server_timeout = 1s;
    const holdfast::client store("sqlite:outage.db", impatient);
    const holdfast::once job(store, std::to_string(std::chrono::system_clock::now().time_since_epoch().count()), {1h});
    std::future<void>    outage;

    const auto end_outage = [&](sqlite3 *blocker) {
        hf_snapshot seen{};
        seen.size = sizeof seen;
        while (hf_stats(store.native_handle(), &seen) == HF_OK && seen.undelivered == 0)
            std::this_thread::sleep_for(10ms);
        sqlite3_close(blocker);
    };
    const auto work = [&](const holdfast::grant &) {
        sqlite3 *blocker = nullptr;
        sqlite3_open("outage.db", &blocker);
        EXPECT(sqlite3_exec(blocker, "PRAGMA busy_timeout = 9000; BEGIN IMMEDIATE", nullptr, nullptr, nullptr) == 0);
        outage = std::async(std::launch::async, end_outage, blocker);
    };
    EXPECT(job.run(work).ran && !job.run(work).ran);
}

static void transactions_carry_results_and_exceptions(const holdfast::client &a, hf_db db)
{
    using holdfast::transaction;
    holdfast::transaction_options options;
    int                           runs = 0;

    const auto run = [&](auto work) { return holdfast::transact(a, {"one", "two"}, db, work, options); };
    const auto pay = [&](transaction &tx) {
        tx.sql("CREATE TABLE paid AS SELECT ?, ?, ?, ?", 7U, "text", std::string("[1]"), nullptr);
        if (++runs == 1)
            throw holdfast::error(HF_EREFUSED, "the work has failed");
        if (runs == 2)
            hf_tx_fail(tx.native_handle(), "40001", 0, "a conflict");
        EXPECT(tx.sql("SELECT * FROM paid") == 1 && tx.integer(0, 0) == 7 && tx.is_null(0, 3));
        return holdfast::json{tx.text(0, 2)};
    };
    holdfast::install_guards(db);
    options.key = "order";
    options.retries = 1;
    EXPECT_THROW(HF_EDATABASE, run([](transaction &tx) { status_of([&] { tx.sql("SELECT 1; SELECT 2"); }); }));
    EXPECT_THROW(HF_EINVALID, run([](transaction &tx) { tx.sql("SELECT ?", UINT64_MAX); }));
    EXPECT_THROW(HF_EINVALID, run([](transaction &tx) { tx.sql("SELECT ?", std::string("a\0b", 3)); }));
    EXPECT_THROW(HF_EINVALID, run([](transaction &) -> const char * { return nullptr; }));
    EXPECT_THROW(HF_EREFUSED, run(pay));
    EXPECT(run(pay).ran && runs == 3);
    const holdfast::transaction_outcome again = holdfast::transact(db, pay, options);
    EXPECT(!again.ran && again.is_json && again.result == "[1]");
    holdfast::prune_guards(db);
}

static void a_transaction_lock_carries_exceptions(sqlite3 *connection)
{
    using holdfast::transaction;
    const hf_db db = hf_sqlite3(connection);
    std::size_t rows = 0;

    EXPECT_THROW(HF_ETRANSACTION, holdfast::lock_in(db, {"one"}));
    EXPECT(sqlite3_exec(connection, "BEGIN", nullptr, nullptr, nullptr) == SQLITE_OK);
    holdfast::lock_in(db, {"one", "two"}, {3s});
    holdfast::lock_in(db, {"one"}, [&](transaction &tx) {
        holdfast::lock_in(tx, {"two"});
        rows = tx.sql("SELECT 1");
    });
    EXPECT(rows == 1);
    EXPECT_THROW(HF_EINVALID, holdfast::lock_in(db, {std::string("a\0b", 3)}));
    EXPECT_THROW(HF_LOST, holdfast::lock_in(db, {"one"}, [](transaction &) { throw holdfast::error(HF_LOST, "own"); }));
    EXPECT(sqlite3_exec(connection, "COMMIT", nullptr, nullptr, nullptr) == SQLITE_OK);
}

static void permits_and_c_options(const holdfast::client &a)
{
    const holdfast::semaphore pool(a, "pool", 2);
    const holdfast::grant     first = pool.acquire(), second = pool.acquire();
    const hf_options         *options = HF_OPTIONS(.lease_ms = 5000, .fair = true);

    EXPECT(!pool.try_acquire());
    EXPECT(options->size == sizeof *options && options->lease_ms == 5000 && options->fair && options->weight == 0);
    EXPECT(HF_SCAN_OPTIONS()->prefix == nullptr);
}

int main(int argc, char *argv[])
try {
    EXPECT(argc == 2);
    const holdfast::client a(argv[1]), b(argv[1]);
    sqlite3               *db = nullptr;

    standard_locks_work(a, b);
    grants_cross_threads(a);
    a_loss_is_never_silent(argv[1]);
    stops_end_waits(a);
    work_is_done_once_and_guarded(a);
    a_null_pointer_is_no_result();
    a_mark_outlasts_a_short_outage();
    permits_and_c_options(a);
    EXPECT(sqlite3_open(":memory:", &db) == SQLITE_OK);
    transactions_carry_results_and_exceptions(a, hf_sqlite3(db));
    a_transaction_lock_carries_exceptions(db);
    return sqlite3_close(db);
} catch (const std::exception &failure) {
    std::fprintf(stderr, "%s\n", failure.what());
    return EXIT_FAILURE;
}
