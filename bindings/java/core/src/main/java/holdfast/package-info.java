// SPDX-License-Identifier: MIT

/**
 * Locks that hold across machines, work that is done once, and transactions that stay right when a lock fails.
 *
 * <pre>{@code
 * Store store = Store.open("redis://localhost");
 * try (Grant grant = store.lock("order:1001")) {
 *     // one at a time
 * }
 * }</pre>
 *
 * <p>Begin with {@link holdfast.Store}. {@link holdfast.ThreadLock} has the methods of Redisson's locks. To protect
 * data in PostgreSQL, MySQL or MariaDB, let {@link holdfast.Transactions} take the lock and run the transaction.
 * {@link holdfast.Option} has all options, and {@link holdfast.HoldfastException} has all error codes.
 *
 * <p>The client logs its few warnings to the {@link System.Logger} named {@code holdfast}.
 */
package holdfast;

/*
 * A map for maintainers. Most classes are package-private, which is why they share one package.
 *
 * To follow a lock, read Store, Acquisition, Agent and Conversation. To follow a guarded transaction, read
 * Transactions, Attempt and Scope. For a transaction lock, read LockIn, LockedRows and Permission.
 *
 * Each group uses the groups below it. The exceptions are at the end. A name with a star stands for all classes that
 * begin so.
 *
 * Spring's transactions
 *     the API                       SpringTransactions, SpringTransaction, SpringGuards
 *     for the starter               SpringLocks, SpringLockIn, SpringSavepoints
 *     locks inside a transaction    JoinedLocks, OuterLocks, InnerWaits, EarlyClose, OldSnapshot, SpringUnguarded
 *     holders without a guard       SpringRivals
 *     locks after its end           LateWrites
 *     the commit                    SpringCommit, SpringProof, SpringRows, SpringHooks
 *     the thread's transaction      SpringThread, SpringConnections, Routers, RouteWatch
 *     the answers to Framework      SpringFramework, SpringLockHooks
 *     other mistakes                SpringWarnings, SpringSeata
 *
 * The sessions of ORMs, whose caches a lock makes stale
 *     all sessions of a thread      Sessions, EarlierEntities
 *     Hibernate                     Hibernate*, beginning with HibernateSession, and ColumnRounding
 *     MyBatis                       MyBatis*
 *
 * Transactions that Holdfast begins and commits
 *     the API                       Transactions, Transaction, JdbcTransactions
 *     one call                      Terms, Attempt, Locks, OwnedScope, LossRule, JdbcTransaction
 *     waits for a connection        Turn, PoolWaits
 *
 * A store's locks
 *     the API                       Store, Grant, Holder, ThreadLock, ThreadReadWriteLock, Permits
 *     one acquire                   CountedAcquire, Acquisition
 *     who holds what                Holds, Hold, Mode, HeldPermits, PlainReleases
 *     once and periodic jobs        Once, WriteWatch, HostZone
 *
 * Guards, marks and transaction locks in an open transaction
 *     the API                       Jdbc
 *     guards and marks              OnceIn, Scope, Witness
 *     transaction locks             LockIn, LockedRows, TransactionOwner
 *     protected tables on MySQL     Permission
 *     take-over and pruning         TakeOver, Sweep
 *
 * The application's database
 *     statements and errors         Database, Savepoint, Packets, Schema, SqlErrors
 *     drivers, pools and proxies    PoolLimits, Wrappers, Shards
 *
 * The agent
 *     the protocol                  Agents, Agent, Conversation, Lease, Reply
 *     the process                   AgentProcess, Launcher, BundledAgent
 *
 * Metrics and the log
 *     reading                       HoldfastMetrics, MetricsBridge, Families
 *     counting                      Tally, Figure, Histogram, Tenure, GrantWatch, Refusals, PrefixWait
 *     the agent's figures           AgentWatch, AgentStats
 *     names and lines               PrefixTable, Names, EventLog
 *
 * Arguments and results
 *     options                       Option, Refresh, Mark
 *     stored results                Codec, Results, JsonText, Difference
 *
 * The base
 *     errors                        HoldfastException
 *     threads and time              Daemons, Inbox, Interrupts, VirtualThreads, Deadline
 *     texts and the system          Json, Utf8, Platform
 *
 * The first two groups use each other. No other group may name them, which scripts/lint/check-java-seam checks. The
 * others learn of the transaction around a call from Framework and OpenTransaction, and of optional libraries from
 * Libraries. These three belong to no group.
 *
 * A few classes reach upwards. Store uses PoolWaits, Refresh uses Grant, and HoldfastException uses SqlErrors.
 * The metrics name what they observe, such as Store, Grant and Agent.
 */
