// SPDX-License-Identifier: MIT
#ifndef HOLDFAST_TRANSACTION_HPP
#define HOLDFAST_TRANSACTION_HPP

// hf_transact() and hf_lock_in() for C++17 and later. <holdfast/transaction.h> has the guarantees, the options and the
// statuses. Include the adapter of your driver too. For libpqxx, include <holdfast/pqxx.hpp> instead.
//
//      holdfast::transaction_options options;
//      options.key = "order:1001";
//      options.request = "25 EUR";
//      auto outcome = holdfast::transact(client, {"account:7"}, hf_libpq(conn), [](holdfast::transaction &tx) {
//          tx.sql("UPDATE account SET balance = balance - $1 WHERE id = $2", 25, 7);
//          return "paid";
//      }, options);

#include <holdfast.hpp>
#include <holdfast/transaction.h>

#include <exception>
#include <initializer_list>
#include <string_view>

namespace holdfast
{

struct transaction_options {
    std::optional<std::string> key{}, request{};
    milliseconds               keep{}; // 0: for ever
    timeout                    wait{forever};
    int                        retries{};
    std::string                every{}, zone{};
    milliseconds               offset{};
    std::string                period{};
    options                    lock{};
    const hf_stop             *stop{};
};

struct lock_in_options {
    timeout wait{forever}; // which stands for 10 s
    hf_db   spare{};

    std::vector<std::string> shared{}; // further names, which are locked shared
};

// A result that other languages parse. The text must be valid JSON.
struct json {
    std::string text;
};

struct transaction_outcome {
    bool        ran; // false: an earlier call has done the work
    std::string result;
    bool        is_json;
};

namespace detail
{

inline const char *whole_c_str(const std::string &text)
{
    if (text.find('\0') != std::string::npos)
        throw error(HF_EINVALID, "a name, a key or a text must not contain a NUL");
    return text.c_str();
}

inline std::vector<const char *> whole_c_strs(const std::vector<std::string> &texts)
{
    std::vector<const char *> pointers(texts.size());

    for (std::size_t i = 0; i < texts.size(); i++)
        pointers[i] = whole_c_str(texts[i]);
    return pointers;
}

template <class Value> hf_param to_param(const Value &value)
{
    if constexpr (std::is_same_v<Value, hf_param>) {
        return value;
    } else if constexpr (std::is_same_v<Value, std::string>) {
        return hf_text(whole_c_str(value));
    } else if constexpr (std::is_convertible_v<const Value &, const char *>) {
        return hf_text(value);
    } else {
        static_assert(std::is_integral_v<Value> && !std::is_same_v<Value, char> && sizeof value <= sizeof(std::int64_t),
                      "a parameter is an integer, a std::string, a C string, nullptr or an hf_blob()");
        if (std::is_unsigned_v<Value> && static_cast<std::int64_t>(value) < 0)
            throw error(HF_EINVALID, "an integer parameter is above 2^63 - 1; pass it as text");
        return hf_int(static_cast<std::int64_t>(value));
    }
}

} // namespace detail

// The functions hf_tx_*(). A failure throws, and after a failed statement nothing commits, even if the work catches it.
class transaction
{
  public:
    explicit transaction(hf_tx *native) noexcept : native_(native) {}
    transaction(const transaction &) = delete;
    transaction &operator=(const transaction &) = delete;

    // Returns the number of rows that the statement has returned, or else changed.
    template <class... Values> std::size_t sql(const std::string &statement, const Values &...values)
    try {
        const std::initializer_list<hf_param> params{detail::to_param(values)...};

        hf_tx_sql(native_, detail::whole_c_str(statement), params.begin(), params.size());
        return checked(hf_tx_rows(native_));
    } catch (const error &failure) { // a refused parameter counts as a failed statement
        hf_tx_fail(native_, nullptr, 0, failure.what());
        throw;
    }

    std::int64_t integer(std::size_t row, std::size_t column) { return checked(hf_tx_int(native_, row, column)); }
    std::string  text(std::size_t row, std::size_t column) { return checked(hf_tx_text(native_, row, column)); }
    bool         is_null(std::size_t row, std::size_t column) { return checked(hf_tx_is_null(native_, row, column)); }

    [[nodiscard]] hf_tx *native_handle() const noexcept { return native_; }

  private:
    template <class Value> Value checked(Value value) const
    {
        hf_error err;

        detail::check(hf_tx_status(native_, &err), err);
        return value;
    }

    hf_tx *native_;
};

namespace detail
{

template <class Work, class Argument> void run_and_set_result(hf_tx *tx, Work &work, Argument &argument)
{
    using result = std::decay_t<std::invoke_result_t<Work &, Argument &>>;

    if constexpr (std::is_void_v<result>) {
        work(argument);
    } else if constexpr (std::is_same_v<result, json>) {
        hf_tx_result_json(tx, whole_c_str(work(argument).text));
    } else {
        static_assert(std::is_convertible_v<result, std::string_view> && !std::is_null_pointer_v<result>,
                      "the work returns a string, a holdfast::json, or nothing; for a number, use std::to_string()");
        const result value = work(argument);
        if constexpr (std::is_pointer_v<result>) {
            if (value == nullptr)
                throw error(HF_EINVALID, "the work has returned a null pointer; for no result, return \"\"");
        }
        const std::string_view bytes = value;
        hf_tx_result(tx, bytes.data(), bytes.size());
    }
}

// Carries the work's exception around the frames of the C library.
struct guarded_work {
    std::function<void(hf_tx *)> work;
    std::exception_ptr           thrown{};

    static int run(hf_tx *tx, void *arg) noexcept
    {
        auto &self = *static_cast<guarded_work *>(arg);

        try {
            self.work(tx);
            return 0;
        } catch (...) {
            const int status = hf_tx_status(tx, nullptr);
            if (status != HF_RETRY && status != HF_ETRANSACTION)
                self.thrown = std::current_exception();
            return 1;
        }
    }
};

inline hf_tx_options native_options(const transaction_options &o, const hf_options *lock)
{
    return *HF_TX_OPTIONS(.retries = o.retries, .key = o.key ? whole_c_str(*o.key) : nullptr,
                          .request = o.request ? o.request->c_str() : nullptr,
                          .request_len = o.request ? o.request->size() : 0, .keep_ms = o.keep.count(),
                          .every = or_null(o.every), .zone = or_null(o.zone), .offset_ms = o.offset.count(),
                          .period = or_null(o.period), .lock = lock, .stop = o.stop);
}

inline transaction_outcome transact(hf_client *store, const std::vector<std::string> &names, hf_db db,
                                    guarded_work work, const transaction_options &settings)
{
    const hf_options    lock = native_options(settings.lock);
    const hf_tx_options given = native_options(settings, &lock);
    const auto          texts = whole_c_strs(names);
    hf_outcome          outcome = HF_OUTCOME_INIT;
    hf_error            err;

    const std::unique_ptr<hf_outcome, void (*)(hf_outcome *)> owner(&outcome, hf_outcome_free);
    const int status = hf_transact(store, texts.data(), texts.size(), settings.wait.ms(), db, guarded_work::run, &work,
                                   &given, &outcome, &err);
    if (work.thrown)
        std::rethrow_exception(work.thrown);
    check(status, err);
    return {outcome.ran, std::string(outcome.result, outcome.result_len), outcome.is_json};
}

inline void lock_in(hf_db db, const std::vector<std::string> &names, guarded_work work, const lock_in_options &settings)
{
    const auto               shared = whole_c_strs(settings.shared);
    const hf_lock_in_options given = {sizeof given,  work.work ? guarded_work::run : nullptr,
                                      &work,         settings.spare,
                                      shared.data(), settings.shared.size()};
    hf_error                 err;

    const int status = hf_lock_in(db, whole_c_strs(names).data(), names.size(), settings.wait.ms(), &given, &err);
    if (work.thrown)
        std::rethrow_exception(work.thrown);
    check(status, err);
}

// Says how the calls below use a kind of connection. <holdfast/pqxx.hpp> adds another kind.
template <class Connection> class database;

template <> class database<hf_db>
{
  public:
    explicit database(hf_db db) noexcept : db_(db) {}

    [[nodiscard]] hf_db native() const noexcept { return db_; }

    template <class Work> void run(hf_tx *native_tx, Work &work)
    {
        transaction tx(native_tx);

        run_and_set_result(native_tx, work, tx);
    }

  private:
    hf_db db_;
};

template <class Connection> using database_for = database<std::decay_t<Connection>>;

} // namespace detail

// Calls work(transaction &), which returns a string, a json or nothing. `connection` comes from an adapter such as
// hf_libpq(). If the work throws, the transaction is rolled back, and you get that exception, unless its cause is
// HF_RETRY or HF_ETRANSACTION. Those and all other failures throw holdfast::error, also if the work has wrapped a
// deadlock with std::throw_with_nested().
template <class Connection, class Work>
transaction_outcome transact(const client &store, const std::vector<std::string> &names, Connection &&connection,
                             Work &&work, const transaction_options &settings = {})
{
    detail::database_for<Connection> db(connection);

    return detail::transact(store.native_handle(), names, db.native(), {[&](hf_tx *tx) { db.run(tx, work); }},
                            settings);
}

// With a key alone, the call needs no store.
template <class Connection, class Work>
transaction_outcome transact(Connection &&connection, Work &&work, const transaction_options &settings)
{
    detail::database_for<Connection> db(connection);

    return detail::transact(nullptr, {}, db.native(), {[&](hf_tx *tx) { db.run(tx, work); }}, settings);
}

// hf_lock_in(): locks the names until the open transaction ends. A failure throws holdfast::error.
inline void lock_in(hf_db connection, const std::vector<std::string> &names, const lock_in_options &settings = {})
{
    detail::lock_in(connection, names, {}, settings);
}

inline void lock_in(transaction &tx, const std::vector<std::string> &names, const lock_in_options &settings = {})
{
    lock_in(hf_tx_db(tx.native_handle()), names, settings);
}

// Also calls work(transaction &), which may write to a protected table on MySQL. After an exception, roll back.
template <class Work, class Result = std::invoke_result_t<Work &, transaction &>>
void lock_in(hf_db connection, const std::vector<std::string> &names, Work &&work, const lock_in_options &settings = {})
{
    static_assert(std::is_void_v<Result>, "the work of lock_in() returns nothing; to fail, it throws");
    detail::lock_in(connection, names, {[&](hf_tx *tx) { detail::database<hf_db>(connection).run(tx, work); }},
                    settings);
}

template <class Connection> void install_guards(Connection &&connection)
{
    hf_error err;

    detail::check(hf_install_guards(detail::database_for<Connection>(connection).native(), &err), err);
}

struct install_options {
    milliseconds take_over{};
};

template <class Connection> void install_guards(Connection &&connection, const install_options &settings)
{
    const hf_install_options given{sizeof given, settings.take_over.count()};
    hf_error                 err;

    detail::check(hf_install_guards_with(detail::database_for<Connection>(connection).native(), &given, &err), err);
}

template <class Connection> void prune_guards(Connection &&connection)
{
    hf_error err;

    detail::check(hf_prune_guards(detail::database_for<Connection>(connection).native(), &err), err);
}

} // namespace holdfast

#endif
