// SPDX-License-Identifier: MIT

// Package holdfast has locks that hold across machines, and guards that keep a database right when a lock fails.
//
// The locks live in a store that you already run, such as Redis, PostgreSQL, MySQL or etcd. A child process, the agent
// "holdfast serve", holds and renews them. If the program dies, the agent frees them at once. The command holdfast must
// be on the PATH, or be named by $HOLDFAST_AGENT.
//
// [Open] one [Store] for the whole program, and end it with [Store.Shutdown]. Then choose a call:
//
//   - [Store.WithLock] runs a function under a lock. [Store.Lock] and [Store.TryLock] return a [Grant] instead.
//   - [Transact] changes a database under a lock, or exactly once.
//   - [LockIn] locks names until an open transaction ends, and needs no store.
//   - [Store.Once] does other work once, or once in each period.
//   - [Store.Lead] makes one of several programs the leader, while the others stand by.
//
// The store grants a lock for a limited time, the lease. By default the lease lasts 30 s, and the agent renews it. A
// lock can be lost, for example if the store is out of reach until the lease ends. The work's context is then cancelled
// with the cause [ErrLost]. No lock can stop a program that pauses, loses its lock and then writes, but [Transact]
// makes the database refuse that program. That check in the database is called a guard. A mark is the record, in the
// store or in the database, that some work is done.
//
// [Metrics] returns figures about waits, losses and transactions. Warnings, as for a lost lock, go to
// [log/slog.Default]. The attribute "name" or "names" says which lock was lost or taken over, and "how" says how an
// agent has died. The line for the agent's return has the level Info. After a flood, "lines_left_out" counts the lines
// that were not written.
//
// Stores and grants are safe for concurrent use. Like a [sync.Mutex], a store's lock is not re-entrant. Test errors
// with [errors.Is]. No error, store or grant prints a password. Unit tests can open the store "memory:", which needs no
// server.
package holdfast
