// SPDX-License-Identifier: MIT
/**
 * Holdfast for Spring Boot 3 and 4. Annotate methods with {@link holdfast.spring.TransactionLock},
 * {@link holdfast.spring.Locked} or {@link holdfast.spring.Once}. The starter also offers a
 * {@link holdfast.spring.TransactionLocker}, a {@link holdfast.Store} and a {@link holdfast.SpringTransactions} as
 * beans.
 *
 * <p>If {@code holdfast.url} is not set, and no bean needs a store, the starter opens none and starts no agent, and the
 * health indicator is up. A bean needs a store if it injects {@code Store} or an adapter, or has {@code @Locked},
 * {@code @SchedulerLock}, a periodic job, or {@code @Once} without a transaction. The application then does not start
 * unless that property, {@code HOLDFAST_STORE} or {@code /etc/holdfast/store} names one.
 *
 * <p>With {@code holdfast.url=spring.data.redis}, the starter takes the server, the Sentinels or the cluster from
 * Spring Boot's connection details, which {@code @ServiceConnection} also sets. Without Spring Data Redis, it reads the
 * properties {@code spring.data.redis.*}. Write the URL yourself if it needs options, or if your own code chooses the
 * server. With TLS, the store trusts what the SSL bundle trusts, or else what the JVM trusts. The agent gets these
 * certificates, and a client's private key, in temporary files that only your account can read. The files are deleted
 * at shutdown, and do not follow a reload of the bundle.
 *
 * <p>With {@code holdfast.lazy}, an annotated method tries to connect for the time of its {@code waitAtMost}, and then
 * fails with {@code HF_EUNREACHABLE}. A scheduled job stands by until the store is up. A method with {@code skipIfBusy}
 * and a task of ShedLock try only once. So do {@code lock()} and {@code tryLock()} of Spring Integration's locks,
 * whereas {@code tryLock(time, unit)} goes on trying. Each health check tries to connect too. The installation of the
 * guards still needs your database at start-up.
 */
package holdfast.spring;
