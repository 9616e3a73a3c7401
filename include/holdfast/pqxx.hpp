// SPDX-License-Identifier: MIT
#ifndef HOLDFAST_PQXX_HPP
#define HOLDFAST_PQXX_HPP

// Lets the calls of <holdfast/transaction.hpp> take a pqxx::connection. Header only; needs libpqxx 6.4 or 7.
//
//      holdfast::transact(client, {"account:7"}, connection, [](pqxx::work &tx) {
//          tx.exec_params("UPDATE account SET balance = balance - $1 WHERE id = $2", 25, 7);
//      });
//
// The work must call neither commit() nor abort(). libpqxx sends BEGIN and COMMIT by itself, so a transaction takes two
// round trips more than with <holdfast/libpq.h>.

#include <holdfast/adapter.h>
#include <holdfast/transaction.hpp>

#include <cstring>
#include <typeinfo>

#include <pqxx/pqxx>

namespace holdfast::detail
{

template <> class database<pqxx::connection>
{
  public:
    explicit database(pqxx::connection &connection) noexcept : connection_(connection) {}

    [[nodiscard]] hf_db native() noexcept
    {
        static const hf_db_adapter adapter = {
            sizeof adapter, "postgresql", execute, in_transaction, {}, {}, {}, {}, {}};

        return {&adapter, this};
    }

    // For a transaction that is already open.
    static hf_db native(pqxx::dbtransaction &open) noexcept
    {
        static const hf_db_adapter adapter = {sizeof adapter, "postgresql", execute_in, is_open, {}, {}, {}, {}, {}};

        return {&adapter, &open};
    }

    template <class Work> void run(hf_tx *tx, Work &work)
    {
        try {
            run_and_set_result(tx, work, *transaction_);
        } catch (const std::exception &failure) {
            hf_tx_fail(tx, sqlstate_of(failure).c_str(), 0, failure.what());
            if (typeid(failure) == typeid(pqxx::broken_connection))
                throw_with_note(tx, failure.what());
            throw;
        }
    }

  private:
    // Throws only if the library has noted that take-over may be the cause.
    static void throw_with_note(const hf_tx *tx, const std::string &message)
    {
        hf_error err{};

        hf_tx_status(tx, &err);
        if (const char *note = std::strstr(err.text, "; take-over may have ended"))
            throw pqxx::broken_connection(message.substr(0, message.find('\n')) + note);
    }

    // Also looks into the causes that std::throw_with_nested() has kept. Version 6 drops some of the codes.
    static std::string sqlstate_of(const std::exception &failure) // NOLINT(misc-no-recursion)
    {
        if (const auto *own = dynamic_cast<const error *>(&failure); own != nullptr && own->status() == HF_RETRY)
            return "40001";
        if (dynamic_cast<const pqxx::deadlock_detected *>(&failure) != nullptr)
            return "40P01";
        if (dynamic_cast<const pqxx::serialization_failure *>(&failure) != nullptr)
            return "40001";
        if (dynamic_cast<const pqxx::insufficient_privilege *>(&failure) != nullptr)
            return "42501";
        if (dynamic_cast<const pqxx::broken_connection *>(&failure) != nullptr)
            return "08006";
        if (dynamic_cast<const pqxx::in_doubt_error *>(&failure) != nullptr)
            return "08007";
        if (const auto *of_server = dynamic_cast<const pqxx::sql_error *>(&failure))
            return std::string(of_server->sqlstate());
        try {
            std::rethrow_if_nested(failure);
            return {};
        } catch (const std::exception &cause) {
            return sqlstate_of(cause);
        } catch (...) {
            return {};
        }
    }

    void send(const std::string &sql, hf_reply *reply)
    {
        if (sql == "BEGIN") {
            transaction_.emplace(connection_);
        } else if (sql == "COMMIT") {
            transaction_->commit();
        } else if (sql == "ROLLBACK") {
            transaction_.reset();
        } else {
            report_value(reply, transaction_ ? transaction_->exec(sql) : pqxx::nontransaction(connection_).exec(sql));
        }
    }

    static void report_value(hf_reply *reply, const pqxx::result &rows)
    {
        if (!rows.empty())
            hf_reply_value(reply, 0, rows[0][0].c_str(), rows[0][0].size());
    }

    template <class Send> static void report_errors(hf_reply *reply, Send send_statement) noexcept
    {
        try {
            send_statement();
        } catch (const pqxx::usage_error &failure) { // the work has ended the transaction
            hf_reply_error(reply, "25000", 0, failure.what());
        } catch (const std::exception &failure) {
            hf_reply_error(reply, sqlstate_of(failure).c_str(), 0, failure.what());
        }
    }

    // Only the library's own statements come here. They have no parameters, and one value at most.
    static void execute(void *self, const char *sql, const hf_param * /*params*/, std::size_t /*count*/,
                        hf_reply *reply) noexcept
    {
        report_errors(reply, [&] { static_cast<database *>(self)->send(sql, reply); });
    }

    static void execute_in(void *open, const char *sql, const hf_param * /*params*/, std::size_t /*count*/,
                           hf_reply *reply) noexcept
    {
        report_errors(reply,
                      [&] { report_value(reply, static_cast<pqxx::dbtransaction *>(open)->exec(std::string(sql))); });
    }

    // If the transaction has ended, libpqxx refuses the next statement.
    static bool is_open(void * /*open*/) noexcept { return true; }

    // libpqxx has no way to ask, but it refuses a second transaction on one connection.
    static bool in_transaction(void *self) noexcept
    {
        auto &db = *static_cast<database *>(self);

        if (db.transaction_)
            return true;
        try {
            const pqxx::nontransaction probe(db.connection_);
            return false;
        } catch (const std::exception &failure) {
            return dynamic_cast<const pqxx::usage_error *>(&failure) != nullptr;
        }
    }

    pqxx::connection         &connection_;
    std::optional<pqxx::work> transaction_;
};

} // namespace holdfast::detail

namespace holdfast
{

// Takes a pqxx::work of your own, or the one that transact() gives to its work.
inline void lock_in(pqxx::dbtransaction &tx, const std::vector<std::string> &names,
                    const lock_in_options &settings = {})
{
    lock_in(detail::database<pqxx::connection>::native(tx), names, settings);
}

} // namespace holdfast

#endif
