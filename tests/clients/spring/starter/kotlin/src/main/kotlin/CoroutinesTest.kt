// SPDX-License-Identifier: MIT
package bank

import holdfast.Option
import holdfast.Store
import holdfast.spring.HoldfastAutoConfiguration
import holdfast.spring.Locked
import java.time.Duration
import kotlinx.coroutines.*
import kotlinx.coroutines.flow.*
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration
import org.springframework.boot.test.context.runner.ApplicationContextRunner

class CoroutinesTest {
    open class Wallet(private val store: Store) {
        private var balance = 0

        @Locked(key = ["'wallet:' + #id"], waitAtMost = "60s")
        open suspend fun deposit(id: Int, cents: Int = 1): Int {
            val read = balance
            delay(1)
            balance = read + cents
            return balance
        }

        @Locked(key = ["'wallet:1'"])
        open suspend fun hold(hasBegun: CompletableDeferred<Unit>) {
            hasBegun.complete(Unit)
            awaitCancellation()
        }

        @Locked(key = ["'wallet:1'"], skipIfBusy = true)
        open suspend fun audit() {
            error("it has run")
        }

        @Locked(key = ["'wallet:1'"])
        open fun watch(): Flow<Int> = flow { emit(store.holders("wallet:1").size) }

        @Locked(key = ["'wallet:1'"])
        open suspend fun watchLater(): Flow<Int> = flow { emit(store.holders("wallet:1").size) }
    }

    open class Payer {
        @Locked(key = ["'wallet'"])
        open suspend fun pay(cents: Int = 1) = delay(cents.toLong())
    }

    open class Direct : Payer() {
        open suspend fun twice() {
            pay(1)
            pay(2)
        }
    }

    open class Launching : Payer() {
        open fun later(scope: CoroutineScope) = scope.launch { coroutineScope { pay() } }
    }

    open class Referring : Payer() {
        open fun reference(): suspend (Int) -> Unit = ::pay
    }

    open class Overriding : Payer() {
        override suspend fun pay(cents: Int) = super.pay(cents + 1)
    }

    open class Deferring {
        @Locked(key = ["'wallet'"])
        open fun pay(): Deferred<Int> = CompletableDeferred(1)
    }

    private val application = ApplicationContextRunner()
        .withConfiguration(
            AutoConfigurations.of(AopAutoConfiguration::class.java, HoldfastAutoConfiguration::class.java))
        .withPropertyValues("holdfast.url=memory:")

    private fun withWallet(test: suspend CoroutineScope.(Wallet, Store) -> Unit) {
        application.withBean(Wallet::class.java).run { context ->
            runBlocking { test(context.getBean(Wallet::class.java), context.getBean(Store::class.java)) }
        }
    }

    @Test
    fun theLockLastsThroughSuspensions() = withWallet { wallet, _ ->
        val balances = List(100) { async(Dispatchers.Default) { wallet.deposit(1) } }.awaitAll()
        assertThat(balances.sorted()).isEqualTo((1..100).toList())
    }

    @Test
    fun aCancellationEndsTheWaitAndTheLock() = withWallet { wallet, store ->
        val hasBegun = CompletableDeferred<Unit>()
        val holder = launch { wallet.hold(hasBegun) }
        hasBegun.await()
        wallet.audit()
        assertThat(withTimeoutOrNull(50) { wallet.deposit(1) }).isNull()
        holder.cancelAndJoin()
        store.lock("wallet:1", Option.waitAtMost(Duration.ofMinutes(1))).close()
        assertThat(wallet.deposit(1)).isEqualTo(1)
    }

    @Test
    fun anErrorEndsTheLock() = withWallet { wallet, store ->
        assertThat(runCatching { wallet.audit() }.exceptionOrNull()).hasMessage("it has run")
        assertThat(store.holders("wallet:1")).isEmpty()
    }

    @Test
    fun aFlowIsCollectedUnderTheLock() = withWallet { wallet, store ->
        assertThat(wallet.watch().toList() + wallet.watchLater().toList()).containsExactly(1, 1)
        assertThat(store.holders("wallet:1")).isEmpty()
    }

    @Test
    fun aCallFromTheSameBeanIsRefused() {
        for (bean in listOf(Direct::class.java, Launching::class.java, Referring::class.java)) {
            val refused = application.withBean(bean)
            refused.run { assertThat(it.startupFailure).hasMessageContaining("calls its annotated pay()") }
            refused.withPropertyValues("holdfast.check-self-calls=false").run { assertThat(it.startupFailure).isNull() }
        }
        application.withBean(Overriding::class.java).run { assertThat(it.startupFailure).isNull() }
    }

    @Test
    fun workThatRunsWithoutASubscriberIsRefused() {
        application.withBean(Deferring::class.java).run {
            assertThat(it.startupFailure).hasMessageContaining("after the release")
        }
    }
}
