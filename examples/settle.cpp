// SPDX-License-Identifier: MIT
#include <holdfast.hpp>
#include <sqlite3.h>

static void run(sqlite3 *db, const char *sql, const std::string &parameter = {})
{
    sqlite3_stmt *statement = nullptr;
    sqlite3_prepare_v2(db, sql, -1, &statement, nullptr);
    sqlite3_bind_text(statement, 1, parameter.c_str(), -1, SQLITE_STATIC);
    const bool done = sqlite3_step(statement) == SQLITE_DONE;
    if (sqlite3_finalize(statement) != SQLITE_OK || !done)
        throw std::runtime_error(sqlite3_errmsg(db));
}

int main(int argc, char *argv[])
try {
    sqlite3 *db = nullptr;
    if (argc != 3 || sqlite3_open(argv[1], &db) != SQLITE_OK || sqlite3_busy_timeout(db, 10000) != SQLITE_OK)
        throw std::runtime_error("usage: settle DATABASE ORDER, after \"holdfast schema --guards sqlite\"");
    const holdfast::mutex order(holdfast::client(), std::string("order:") + argv[2]);
    const holdfast::grant grant = order.acquire(std::chrono::seconds(30));
    run(db, "BEGIN IMMEDIATE");
    run(db, holdfast::guard_statement("sqlite"), grant.stamp()); // refuses a holder that has been overtaken
    run(db, "INSERT INTO charge SELECT * FROM orders WHERE id = ? AND id NOT IN (SELECT id FROM charge)", argv[2]);
    run(db, "COMMIT");
    std::puts(sqlite3_changes(db) > 0 ? "charged" : "no such unpaid order");
    return sqlite3_close(db);
} catch (const std::exception &failure) {
    return std::fprintf(stderr, "%s\n", failure.what()), 1;
}
