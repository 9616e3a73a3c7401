// SPDX-License-Identifier: MIT
#ifndef HOLDFAST_HPP
#define HOLDFAST_HPP

// Holdfast for C++17 and later. <holdfast.h> has the guarantees, and the meaning of each option.
// <holdfast/transaction.hpp> adds database transactions.
//
//      holdfast::client client("redis://localhost");
//      holdfast::mutex  order(client, "order:1001");
//
//      { std::scoped_lock lock(order); ... }           // owned by this thread
//      holdfast::grant grant = order.acquire(3s);      // owned by the object, which may cross threads
//
// Failures throw holdfast::error. Destructors and unlock() cannot throw, so they pass a loss to the client's
// on_release_error, which by default prints it on standard error.
//
// lock() and its siblings belong to the calling thread, and are recursive. Coroutines and fibers on one thread would
// not exclude each other by them, so they must use grants.

#include <holdfast.h>
#include <holdfast/guard.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>
#if __cplusplus >= 202002L && __has_include(<stop_token>)
#include <stop_token>
#endif

namespace holdfast
{

using std::chrono::milliseconds;

class error : public std::runtime_error
{
  public:
    error(int status, const std::string &text) : std::runtime_error(text), status_(status) {}
    [[nodiscard]] int status() const noexcept { return status_; } // enum hf_status

  private:
    int status_;
};

// In all options, zero or empty is the default. Callbacks must not throw.
struct client_options {
    std::string                        note{};
    milliseconds                       watchdog{}, server_timeout{}, grace{}, pipe_wait{};
    milliseconds                       drain{1000}; // for hf_close()
    // Gets a loss or failure that a release could not throw, on the releasing thread.
    std::function<void(const error &)> on_release_error{};
    bool                               require_shared = false; // refuses sqlite: and memory:
};

struct options {
    bool                  fair{};
    milliseconds          lease{}, max_hold{}, min_hold{};
    std::int64_t          weight{};
    std::string           note{};
    // Runs on the client's callback thread. It must not release or destroy the lock or its grant.
    std::function<void()> on_lost{};
};

struct once_options {
    milliseconds               keep{}; // how long the work stays done; needed unless there is `every`
    std::int64_t               tries{};
    std::optional<std::string> request{};
    std::string                every{}, zone{};
    milliseconds               offset{};
    std::string                period{};
};

// The longest wait: any duration, or a deadline on any clock. One that has passed means one attempt.
class timeout
{
    using exact = std::chrono::duration<long double, std::milli>; // min() and max() do not overflow in it

  public:
    template <class Rep, class Period> timeout(std::chrono::duration<Rep, Period> time) : ms_(round_up(time)) {}
    template <class Clock, class Duration>
    timeout(std::chrono::time_point<Clock, Duration> deadline)
        : ms_(round_up(exact(deadline.time_since_epoch()) - exact(Clock::now().time_since_epoch())))
    {
    }
    [[nodiscard]] std::int64_t ms() const noexcept { return ms_; }

  private:
    static std::int64_t round_up(exact time)
    {
        if (time.count() >= static_cast<long double>(HF_FOREVER))
            return HF_FOREVER;
        return time.count() > 0 ? static_cast<std::int64_t>(std::ceil(time.count())) : HF_NOWAIT;
    }

    std::int64_t ms_;
};

inline constexpr milliseconds no_wait = milliseconds::zero(), forever = milliseconds::max();

namespace detail
{

inline void check(int status, const hf_error &err)
{
    if (status != HF_OK)
        throw error(status, err.text);
}

inline const char *or_null(const std::string &text)
{
    return text.empty() ? nullptr : text.c_str();
}

inline void call_on_lost(hf_lock * /*lock*/, void *settings)
{
    static_cast<const options *>(settings)->on_lost();
}

// The result refers to `o`.
inline hf_options native_options(const options &o)
{
    return *HF_OPTIONS(.fair = o.fair, .lease_ms = o.lease.count(), .max_hold_ms = o.max_hold.count(),
                       .min_hold_ms = o.min_hold.count(), .weight = o.weight, .note = or_null(o.note),
                       .lost = o.on_lost ? call_on_lost : nullptr, .lost_arg = const_cast<options *>(&o));
}

struct connection {
    client_options             settings;
    std::shared_ptr<hf_client> native;
};

// How to make the handles of a lock. `create` calls hf_mutex() or a sibling.
struct recipe {
    using create_fn = std::function<int(hf_lock **, hf_client *, const char *, const hf_options *, hf_error *)>;

    std::shared_ptr<const connection> client;
    std::string                       name;
    options                           settings;
    create_fn                         create;
};

// An hf_lock, which keeps its client open. After a move it is null, which the C functions refuse.
class handle
{
  public:
    handle(recipe from, hf_owner owner) : state_(new state{std::move(from)})
    {
        const recipe &how = state_->how;
        hf_options    native = native_options(how.settings);
        hf_lock      *lock = nullptr;
        hf_error      err;

        native.owner = owner;
        native.name_len = how.name.size();
        check(how.create(&lock, how.client->native.get(), how.name.c_str(), &native, &err), err);
        state_->lock.reset(lock);
    }

    [[nodiscard]] hf_lock      *get() const noexcept { return state_ ? state_->lock.get() : nullptr; }
    [[nodiscard]] const recipe &how() const noexcept { return state_->how; }

    int acquire(timeout wait, const hf_stop *stop, hf_error &err) const
    {
        return hf_acquire_stoppable(get(), wait.ms(), stop, nullptr, &err);
    }

#ifdef __cpp_lib_jthread
    int acquire(timeout wait, const std::stop_token &token, hf_error &err) const
    {
        hf_stop                  stop = HF_STOP_INIT;
        const std::stop_callback forward(token, [&stop] { hf_stop_request(&stop); });

        return acquire(wait, &stop, err);
    }
#endif

    // Returns false if the lock stays busy or the wait is cancelled.
    template <class Stop = const hf_stop *> [[nodiscard]] bool try_acquire(timeout wait, const Stop &stop = {}) const
    {
        hf_error  err;
        const int status = acquire(wait, stop, err);

        if (status != HF_BUSY && status != HF_CANCELLED)
            check(status, err);
        return status == HF_OK;
    }

    template <class Stop = const hf_stop *> void acquire_or_throw(timeout wait, const Stop &stop = {}) const
    {
        hf_error err;

        check(acquire(wait, stop, err), err);
    }

    // A forked child holds nothing, so it has nothing to report.
    void release_and_report() const noexcept
    {
        hf_error  err;
        const int status = hf_release(get(), &err);

        if (status != HF_OK && status != HF_EFORKED)
            report(failed_release(status, err));
    }

    [[nodiscard]] error failed_release(int status, const hf_error &err) const
    {
        return {status, "releasing \"" + how().name + "\": " + err.text};
    }

    void report(const error &failure) const noexcept
    {
        if (const auto &handler = how().client->settings.on_release_error)
            handler(failure);
        else
            static_cast<void>(std::fprintf(stderr, "holdfast: %s\n", failure.what()));
    }

    void reset() noexcept { state_.reset(); }

  private:
    struct state {
        recipe                                        how;
        std::unique_ptr<hf_lock, void (*)(hf_lock *)> lock{nullptr, hf_free};
    };

    std::unique_ptr<state> state_;
};

// What the owner of a handle can ask without a request. left() and fence() are 0 if it holds nothing.
class holder
{
  public:
    [[nodiscard]] milliseconds left() const noexcept { return milliseconds(hf_left(handle_.get())); }
    [[nodiscard]] std::int64_t fence() const noexcept { return hf_fence(handle_.get()); }
    [[nodiscard]] hf_lock     *native_handle() const noexcept { return handle_.get(); }
    [[nodiscard]] std::string  stamp() const
    {
        std::string text(HF_STAMP_SIZE, '\0');
        hf_error    err;

        check(hf_stamp(handle_.get(), text.data(), &err), err);
        return text.erase(text.find('\0'));
    }

  protected:
    explicit holder(handle lock) noexcept : handle_(std::move(lock)) {}

    handle handle_;
};

} // namespace detail

// A connection to one store. Copies share it. It closes when the last copy, lock and grant are gone.
class client
{
  public:
    // An empty URL stands for $HOLDFAST_STORE, or else the store file. Without either, it throws.
    explicit client(const std::string &url = {}, const client_options &settings = {})
    {
        hf_client               *native = nullptr;
        hf_error                 err;
        const hf_client_options *given =
            HF_CLIENT_OPTIONS(.note = detail::or_null(settings.note), .watchdog_ms = settings.watchdog.count(),
                              .server_timeout_ms = settings.server_timeout.count(), .grace_ms = settings.grace.count(),
                              .pipe_wait_ms = settings.pipe_wait.count(), .require_shared = settings.require_shared);

        detail::check(hf_open(&native, url.c_str(), given, &err), err);
        std::shared_ptr<hf_client> owned(native, [ms = settings.drain.count()](hf_client *c) { hf_close(c, ms); });
        connection_ = std::make_shared<const detail::connection>(detail::connection{settings, std::move(owned)});
    }

    client(const client &) = default; // a move copies too, so no client is ever empty
    client &operator=(const client &) = default;

    [[nodiscard]] hf_client *native_handle() const noexcept { return connection_->native.get(); }

  private:
    friend class mutex;
    friend class shared_mutex;
    friend class semaphore;
    friend class once;

    std::shared_ptr<const detail::connection> connection_;
};

// The right to a name, until release() or the destructor. It is move-only, and belongs to no thread.
class [[nodiscard]] grant : public detail::holder
{
  public:
    explicit grant(detail::handle acquired) noexcept : holder(std::move(acquired)) {}
    grant(grant &&) noexcept = default;
    grant &operator=(grant &&other) noexcept
    {
        grant previous(std::move(other));

        std::swap(handle_, previous.handle_);
        return *this;
    }
    ~grant()
    {
        if (*this)
            handle_.release_and_report();
    }

    // False after a release or a move. A lost grant stays true until then.
    explicit operator bool() const noexcept { return handle_.get() != nullptr; }

    [[nodiscard]] bool lost() const noexcept { return *this && left() == no_wait; }

    // Throws HF_LOST if the grant had ended. Other failures go to on_release_error, since the work was protected.
    void release()
    {
        if (!*this)
            throw error(HF_NOT_OWNER, "this grant was already released or moved");
        const detail::handle lock = std::move(handle_);
        hf_error             err;
        const int            status = hf_release(lock.get(), &err);

        if (status == HF_LOST)
            throw lock.failed_release(status, err);
        if (status != HF_OK)
            lock.report(lock.failed_release(status, err));
    }

    void renew(milliseconds lease = {})
    {
        hf_error err;

        detail::check(hf_renew(handle_.get(), lease.count(), &err), err);
    }

    // Turns an exclusive grant of a shared_mutex into a shared one.
    void downgrade()
    {
        hf_error err;

        detail::check(hf_downgrade(handle_.get(), &err), err);
    }

  private:
    friend class once;
};

namespace detail
{

// Gives grants. A `stop` is a pointer to an hf_stop, or in C++20 a std::stop_token.
class source : public holder
{
  public:
    source(const source &) = delete;
    source &operator=(const source &) = delete;

    // Throws HF_BUSY, which names the holder, or HF_CANCELLED.
    template <class Stop = const hf_stop *> grant acquire(timeout wait = forever, const Stop &stop = {}) const
    {
        handle lock(handle_.how(), HF_OWNER_HANDLE);

        lock.acquire_or_throw(wait, stop);
        return grant(std::move(lock));
    }

    // Returns nothing in those two cases.
    template <class Stop = const hf_stop *>
    [[nodiscard]] std::optional<grant> try_acquire(timeout wait = no_wait, const Stop &stop = {}) const
    {
        handle lock(handle_.how(), HF_OWNER_HANDLE);

        if (!lock.try_acquire(wait, stop))
            return std::nullopt;
        return grant(std::move(lock));
    }

  protected:
    explicit source(recipe how) : holder(handle(std::move(how), HF_OWNER_THREAD)) {}
};

// Meets TimedLockable. stamp(), left() and fence() speak of the calling thread's lock.
class lockable : public source
{
  public:
    explicit lockable(recipe how) : source(std::move(how)) {}

    void               lock() { handle_.acquire_or_throw(forever); }
    void               unlock() noexcept { handle_.release_and_report(); }
    [[nodiscard]] bool try_lock() { return handle_.try_acquire(no_wait); }

    template <class Rep, class Period, class Stop = const hf_stop *>
    [[nodiscard]] bool try_lock_for(std::chrono::duration<Rep, Period> time, const Stop &stop = {})
    {
        return handle_.try_acquire(time, stop);
    }

    template <class Clock, class Duration, class Stop = const hf_stop *>
    [[nodiscard]] bool try_lock_until(std::chrono::time_point<Clock, Duration> deadline, const Stop &stop = {})
    {
        return handle_.try_acquire(deadline, stop);
    }
};

} // namespace detail

// One holder: lock(), try_lock(), try_lock_for(), try_lock_until() and unlock(); acquire() and try_acquire().
class mutex : public detail::lockable
{
  public:
    mutex(const client &store, const std::string &name, const options &settings = {})
        : lockable({store.connection_, name, settings, hf_mutex})
    {
    }
};

// Many readers or one writer. It has the members of a mutex, and meets SharedTimedLockable.
class shared_mutex : public detail::lockable
{
  public:
    shared_mutex(const client &store, const std::string &name, const options &settings = {})
        : lockable({store.connection_, name, settings, hf_writer}),
          reader_({store.connection_, name, settings, hf_reader})
    {
    }

    void               lock_shared() { reader_.lock(); }
    void               unlock_shared() noexcept { reader_.unlock(); }
    [[nodiscard]] bool try_lock_shared() { return reader_.try_lock(); }

    template <class Rep, class Period, class Stop = const hf_stop *>
    [[nodiscard]] bool try_lock_shared_for(std::chrono::duration<Rep, Period> time, const Stop &stop = {})
    {
        return reader_.try_lock_for(time, stop);
    }

    template <class Clock, class Duration, class Stop = const hf_stop *>
    [[nodiscard]] bool try_lock_shared_until(std::chrono::time_point<Clock, Duration> deadline, const Stop &stop = {})
    {
        return reader_.try_lock_until(deadline, stop);
    }

    template <class Stop = const hf_stop *> grant acquire_shared(timeout wait = forever, const Stop &stop = {}) const
    {
        return reader_.acquire(wait, stop);
    }

    template <class Stop = const hf_stop *>
    [[nodiscard]] std::optional<grant> try_acquire_shared(timeout wait = no_wait, const Stop &stop = {}) const
    {
        return reader_.try_acquire(wait, stop);
    }

  private:
    detail::lockable reader_;
};

// Grants whose weights sum up to `limit` at most.
class semaphore : private detail::source
{
  public:
    semaphore(const client &store, const std::string &name, std::int64_t limit, const options &settings = {})
        : source({store.connection_, name, settings,
                  [limit](hf_lock **lock, hf_client *c, const char *text, const hf_options *o, hf_error *err) {
                      return hf_semaphore(lock, c, text, limit, o, err);
                  }})
    {
    }

    using source::acquire;
    using source::try_acquire;
};

// Work that is to be done once, or once in each period.
class once : private detail::source
{
  public:
    struct outcome {
        bool        ran; // false: it was done before
        std::string result;
    };

    once(const client &store, const std::string &name, const once_options &terms = {}, const options &settings = {})
        : source({store.connection_, name, settings,
                  [terms](hf_lock **lock, hf_client *c, const char *text, const hf_options *o, hf_error *err) {
                      return hf_once(lock, c, text, native(terms), o, err);
                  }})
    {
    }

    // Calls work(const grant &), which returns a string or nothing, unless it is done. If it throws, the next caller
    // tries. Throws HF_BUSY, HF_CANCELLED, HF_MISMATCH or HF_GAVE_UP before the work, and as hf_complete() after it.
    // If the store is out of reach then, it waits for the rest of the lease, but 30 s at most, to write the mark.
    template <class Work, class Stop = const hf_stop *>
    outcome run(Work &&work, timeout wait = forever, const Stop &stop = {}) const
    {
        detail::handle lock(handle_.how(), HF_OWNER_HANDLE);
        hf_error       err;
        const int      status = lock.acquire(wait, stop, err);

        if (status == HF_DONE)
            return {false, stored_result(lock.get())};
        detail::check(status, err);
        grant       held(std::move(lock));
        std::string result;
        if constexpr (std::is_void_v<std::invoke_result_t<Work, const grant &>>)
            std::forward<Work>(work)(std::as_const(held));
        else
            result = to_result(std::forward<Work>(work)(std::as_const(held)));
        complete(held, result);
        return {true, std::move(result)};
    }

  private:
    static const hf_once_options *native(const once_options &t)
    {
        return HF_ONCE_OPTIONS(.keep_ms = t.keep.count(), .tries = t.tries,
                               .request = t.request ? t.request->c_str() : nullptr,
                               .request_len = t.request ? t.request->size() : 0, .every = detail::or_null(t.every),
                               .zone = detail::or_null(t.zone), .offset_ms = t.offset.count(),
                               .period = detail::or_null(t.period));
    }

    // A std::string would take `false` or an error's number for one character, and the work would count as done.
    template <class Value> static std::string to_result(Value &&value)
    {
        static_assert((std::is_convertible_v<Value, std::string> || std::is_convertible_v<Value, std::string_view>) &&
                          !std::is_null_pointer_v<std::decay_t<Value>>,
                      "the work returns a string or nothing; to fail, it throws; for a number, use std::to_string()");
        if constexpr (std::is_pointer_v<std::remove_reference_t<Value>>) {
            if (value == nullptr)
                throw error(HF_EINVALID, "the work has returned a null pointer; for no result, return \"\"");
        }
        return std::string(std::forward<Value>(value));
    }

    static std::string stored_result(hf_lock *lock)
    {
        std::string result(static_cast<std::size_t>(hf_result(lock, nullptr, 0)), '\0');

        hf_result(lock, result.data(), result.size());
        return result;
    }

    static void complete(grant &held, const std::string &result)
    {
        const milliseconds patience = std::min(held.left(), milliseconds(30000));
        hf_error           err;
        int                status = hf_complete(held.native_handle(), result.data(), result.size(), &err);
        const bool         is_retried = status != HF_OK && hf_error_is_temporary(&err);

        if (is_retried)
            status = hf_await_release(held.native_handle(), patience.count(), &err);
        if (is_retried || (status != HF_EINVALID && status != HF_EEXHAUSTED)) // those two leave the grant held
            held.handle_.reset();
        detail::check(status, err);
    }
};

// Guards: see <holdfast/guard.h>. A refusal of a file's guard throws HF_STALE.

inline const char *guard_statement(const std::string &dialect, const std::string &name = "guard")
{
    if (const char *text = hf_guard_statement(dialect.c_str(), name.c_str()))
        return text;
    throw error(HF_EINVALID, "the dialect \"" + dialect + "\" has no statement \"" + name + "\"");
}

inline std::vector<const char *> guard_schema(const std::string &dialect)
{
    std::vector<const char *> statements;

    while (const char *text = hf_guard_schema(dialect.c_str(), statements.size()))
        statements.push_back(text);
    if (statements.empty())
        throw error(HF_EINVALID, "\"" + dialect + "\" has no schema; use postgresql, mysql or sqlite");
    return statements;
}

inline void guard_file(const std::string &path, const std::string &stamp)
{
    hf_error err;

    detail::check(hf_guard_file(path.c_str(), stamp.c_str(), &err), err);
}

inline void guard_replace(const std::string &path, const std::string &stamp, const std::string &content)
{
    hf_error err;

    detail::check(hf_guard_replace(path.c_str(), stamp.c_str(), content.data(), content.size(), &err), err);
}

} // namespace holdfast

#endif
