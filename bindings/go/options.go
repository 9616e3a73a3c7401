// SPDX-License-Identifier: MIT

package holdfast

import (
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"time"
)

// A request is one line to the agent. Times are in milliseconds.
type request struct {
	ID       int64    `json:"id"`
	Op       string   `json:"op"`
	Names    []string `json:"names,omitempty"`
	Of       int64    `json:"of,omitempty"`
	Result   *string  `json:"result,omitempty"`
	Wait     *float64 `json:"wait,omitempty"`
	Fair     bool     `json:"fair,omitempty"`
	Lease    float64  `json:"lease,omitempty"`
	MaxHold  float64  `json:"maxHold,omitempty"`
	MinHold  float64  `json:"minHold,omitempty"`
	Note     string   `json:"note,omitempty"`
	Limit    *int     `json:"limit,omitempty"`
	Weight   *int     `json:"weight,omitempty"`
	Keep     float64  `json:"keep,omitempty"`
	Tries    int      `json:"tries,omitempty"`
	Digest   string   `json:"request_sha256,omitempty"`
	Every    *string  `json:"every,omitempty"`
	Zone     string   `json:"zone,omitempty"`
	Offset   float64  `json:"offset,omitempty"`
	Period   *string  `json:"period,omitempty"`
	Age      int64    `json:"age,omitempty"`
	Version  int      `json:"version,omitempty"`
	PID      int      `json:"pid,omitempty"`
	URL      string   `json:"url,omitempty"`
	Watchdog float64  `json:"watchdog,omitempty"`

	// The agent does not know these members. A call to which one applies takes it out of the request. Any other call
	// sends it, and so the agent refuses that call.
	Key           *string `json:"key,omitempty"`
	Retries       *int    `json:"retries,omitempty"`
	Unattended    bool    `json:"unattended,omitempty"`
	Interruptible bool    `json:"interruptible,omitempty"`
	AsJSON        bool    `json:"asJSON,omitempty"`
	RequireShared bool    `json:"requireShared,omitempty"`
	Lazy          bool    `json:"lazy,omitempty"`

	TakeOverThrough *sql.DB  `json:"takeOverThrough,omitempty"`
	SharedNames     []string `json:"sharedNames,omitempty"`

	hasKeep  bool // tells Keep(0) from no Keep
	isLeader bool // the call is Lead
}

// An Option changes one call. Each call lists its options, and refuses any other with [ErrInvalid]. An "option of
// locks" applies to [Store.Lock] and the other calls that take a lock, including [Store.Once] and [Transact].
type Option func(*request)

func newRequest(op string, names []string, options []Option) request {
	r := request{Op: op, Names: names}
	for _, option := range options {
		option(&r)
	}
	return r
}

// spend shortens the request's wait, if it has a limit, by time that has already passed.
func (r *request) spend(passed time.Duration) {
	if r.Wait != nil {
		r.Wait = new(max(*r.Wait-millis(passed), 0))
	}
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// longestDuration is 285 years, which is nearly all that a Duration can hold.
const longestDuration = 9e12 * time.Millisecond

func duration(ms float64) time.Duration {
	return time.Duration(min(ms, millis(longestDuration)) * float64(time.Millisecond))
}

// Watchdog is an option of [Open]. It sets the default lease, which the agent renews while a grant is held. The default
// is 30 s, and the least is 100 ms. If a machine dies, its locks stay taken for up to this time. A program that is
// paused for half of this time can lose its locks.
func Watchdog(d time.Duration) Option { return func(r *request) { r.Watchdog = millis(d) } }

// RequireShared makes [Open] fail with [ErrUnsupported] if the store excludes no other machine, as with SQLite and
// "memory:". With [Lazy], each call that uses such a store fails in place of Open.
func RequireShared() Option { return func(r *request) { r.RequireShared = true } }

// Lazy is an option of [Open] that lets a service start while its store is down. The store then starts its agent and
// connects at its first use. A wrong URL or option, a wrong password and a missing agent also show only then.
//
// While the store is unreachable, a call that takes a lock tries to connect four times a second, until the time of
// [Wait] or the context's deadline has passed. It then returns [ErrUnreachable] or [ErrNoQuorum]. The end of the
// context ends the call at once, but Wait lets an attempt that has begun run to its end, which takes up to the URL's
// server timeout. A call with neither limit tries once, so that a wrong URL cannot make it hang, and so do
// [Store.TryLock] without Wait, [Store.Holders] and [Store.Info]. [Store.Lead] logs each failure, and tries again each
// second. Concurrent calls share one attempt, and after a failure the next call tries again.
func Lazy() Option { return func(r *request) { r.Lazy = true } }

// Wait is an option of locks. If the lock is still busy after this time, the call returns [ErrBusy]. Wait(0) tries
// once. By default a call waits for a lock until its context ends.
//
// For [Transact], [LockIn] and [OnceIn], it limits the sum of the call's waits, including those for other transactions
// in the database. The work's own time does not count. Without a limit, each wait in the database lasts at most 10 s.
func Wait(d time.Duration) Option { return func(r *request) { r.Wait = new(millis(max(d, 0))) } }

// TakeOverThrough gives [LockIn] a pool of the transaction's database. On MySQL, take-over needs a connection without a
// transaction to end a silent holder. After a wait in vain, LockIn borrows one from this pool. If it ends a holder within
// a second, it waits one more second. Otherwise it returns [ErrBusy], and its request stays in the pool's queue. So a
// pool that the waiters cannot fill is quickest. Some calls also prune through this pool; see [PruneGuards]. The
// option has no effect on PostgreSQL.
//
// With [Gorm] or inside [Transact], take-over works without this option: the call returns ErrBusy, and a later one
// passes. Inside a Transact with your own adapter or a wrapped pool, that needs a [Wait] that ends before the context.
func TakeOverThrough(pool *sql.DB) Option { return func(r *request) { r.TakeOverThrough = pool } }

// Shared gives [LockIn] further names, which it locks shared. Such readers exclude only the exclusive holders of a
// name, and get no permission to write to a protected table. A name that LockIn gets in both ways is exclusive. With
// this option, its list of exclusive names may be empty.
func Shared(names ...string) Option {
	return func(r *request) { r.SharedNames = append(r.SharedNames, names...) }
}

// Fair is an option of locks. It serves the waiters in the order of their arrival.
func Fair() Option { return func(r *request) { r.Fair = true } }

// Lease is an option of locks. It asks for a fixed lease of 100 ms to 366 days, which the agent does not renew. The
// grant is lost when the lease ends, unless [Grant.Extend] prolongs it. [Grant.Context] ends a little earlier. A pause
// of the program can also end the grant; see [Unattended].
func Lease(d time.Duration) Option { return func(r *request) { r.Lease = millis(d) } }

// Unattended is an option of locks, and needs a fixed [Lease]. It lets that lease survive a pause of the program, as in
// a debugger or after SIGSTOP. Without this option, the agent releases the lock of a program that has been silent for
// the time of [Watchdog], by default 30 s. With this option, a program that hangs blocks the name until the lease ends.
// If the program dies, the agent still frees the lock at once.
//
// On etcd and ZooKeeper, a lock also depends on the agent's session. After a long pause, [Grant.Left] is 0 there for a
// moment, until the agent has confirmed that it held the lock all the time.
func Unattended() Option { return func(r *request) { r.Unattended = true } }

// MaxHold is an option of locks. The lock is lost after this time at the latest, even if its work is still running, so
// work that hangs cannot block the name for ever. The time is 100 ms to 366 days. By default there is no limit.
func MaxHold(d time.Duration) Option { return func(r *request) { r.MaxHold = millis(d) } }

// MinHold is an option of locks. It keeps the name taken for this time after the grant, even if the lock is released
// earlier. Use it for a short job that several machines start by their own clocks: with a minute, a machine that is 5 s
// late still finds the name busy. For [Store.Once], it applies only to a run that fails, and so spaces out the tries.
func MinHold(d time.Duration) Option { return func(r *request) { r.MinHold = millis(d) } }

// Note is an option of locks. The text is shown to callers that find the name busy, and by [Store.Holders]. The store
// keeps at most 95 bytes of it. The default names the program's process id.
func Note(text string) Option { return func(r *request) { r.Note = text } }

// Weight makes [Store.Semaphore] take this many permits at once. The default is 1.
func Weight(permits int) Option { return func(r *request) { r.Weight = &permits } }

// Keep sets how long work stays done, for [Store.Once], [OnceIn], and [Transact] with a [Key]. After this time, a call
// runs the work again. The least is 100 ms. By default, a database keeps a mark for ever. [Store.Once] needs Keep, of
// at most 366 days, or [Every]. With Every, a mark outlasts its period, and Keep can only make it last longer.
func Keep(d time.Duration) Option { return func(r *request) { r.Keep, r.hasKeep = millis(d), true } }

// KeepForever is a [Keep] without an end, for a mark in a database: that of [OnceIn], or of [Transact] with a [Key].
// That is the default there, except with [Every].
func KeepForever() Option { return func(r *request) { r.Keep, r.hasKeep = foreverMillis, true } }

// Interruptible tells [Store.Once] that the work may stop early and still return nil when its context ends. If the work
// returns after the end of its context, Once then writes no mark, and returns the context's error. So work that was
// complete at just that moment runs again. Work that returns ctx.Err() when it stops early does not need this option.
func Interruptible() Option { return func(r *request) { r.Interruptible = true } }

// Key makes [Transact] commit its work only once for this key, which has 1 to 2,048 bytes. The key stays done for ever,
// unless the call has [Keep] or [Every]. With Every, the key is also the job's name in the store.
func Key(key string) Option { return func(r *request) { r.Key = &key } }

// AsJSON makes [TransactResult], with a [Key], accept a result that JSON changes. The call stores what json.Marshal
// writes, and every caller, the first too, gets what json.Unmarshal reads from that. So a field that is unexported or
// has the tag `json:"-"` is zero for all of them. Results of the types []byte and string are stored as usual.
func AsJSON() Option { return func(r *request) { r.AsJSON = true } }

// Retries lets [Transact] start over at most this many times after [ErrStale] or [ErrRetry], each time with a new lock
// and after a short random pause. The work may then run more than once, but commits only once. The default is 0.
func Retries(count int) Option { return func(r *request) { r.Retries = &count } }

// Tries makes [Store.Once] return [ErrGaveUp], without running the work, after this many runs without a success. The
// runs of all callers count, and so does a run whose program has died. By default there is no limit.
func Tries(count int) Option { return func(r *request) { r.Tries = count } }

// Request binds the name of [Store.Once], or the key of [OnceIn] or [Transact], to these bytes, such as the body of an
// HTTP request. A later caller with the same name or key but other bytes gets [ErrMismatch]. The bytes may have any
// size, because only their digest is sent and stored.
func Request(body []byte) Option {
	sum := sha256.Sum256(body)
	return func(r *request) { r.Digest = hex.EncodeToString(sum[:]) }
}

// Every makes [Store.Once], or [Transact] with a [Key], do the work once in each period. With a cron expression such
// as "0 3 * * 1-5", a period lasts from one scheduled time to the next. Otherwise the period is "minute",
// "hour", "day", "week", "month", "quarter", "year", or a length such as "15m". Without [Wait] or [Period], a call
// waits at most until its period ends, and then returns [ErrBusy].
func Every(period string) Option { return func(r *request) { r.Every = &period } }

// Zone sets the time zone of the periods of [Every], such as "Europe/Berlin". The default is $CRON_TZ, $TZ, or else
// the host's zone. For periods of an hour or less, the default is UTC.
func Zone(name string) Option { return func(r *request) { r.Zone = name } }

// Offset makes the periods of [Every] begin this much later, or earlier if it is negative. With "day" and 3*time.Hour,
// each period begins at 03:00. The offset must be less than one period.
func Offset(d time.Duration) Option { return func(r *request) { r.Offset = millis(d) } }

// Period makes a call with [Every] do the period that has this label, such as "2026-03-29", in place of the current
// period.
func Period(label string) Option { return func(r *request) { r.Period = &label } }
