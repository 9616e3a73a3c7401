// SPDX-License-Identifier: MIT
// Charges an order once. The database needs the tables orders (id, amount) and charge (id, amount).
#include <holdfast/sqlite3.h>
#include <holdfast/transaction.hpp>

int main(int argc, char *argv[])
try {
    sqlite3 *db = nullptr;
    if (argc != 3 || sqlite3_open(argv[1], &db) != SQLITE_OK)
        throw std::runtime_error("usage: settle DATABASE ORDER, after \"holdfast schema --guards sqlite\"");
    const std::string order = argv[2];

    const auto charge = [&](holdfast::transaction &tx) {
        if (tx.sql("INSERT INTO charge SELECT * FROM orders WHERE id = ?", order) == 0)
            throw std::runtime_error("there is no order " + order); // rolls back, and leaves the key undone
    };
    holdfast::transaction_options options;
    options.key = "order:" + order;
    const auto outcome = holdfast::transact(holdfast::client(), {"ledger"}, hf_sqlite3(db), charge, options);

    std::puts(outcome.ran ? "charged" : "already charged");
    return sqlite3_close(db);
} catch (const std::exception &failure) {
    return std::fprintf(stderr, "%s\n", failure.what()), 1;
}
