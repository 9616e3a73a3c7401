// SPDX-License-Identifier: MIT
package shop;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;

/**
 * Lets a request wait once, at the point that its parameter "pause" names, so that the test can aim a signal.
 * With the parameter "idle", the server ends a paused transaction after that time.
 */
@RestController
class Pauses implements TransactionExecutionListener {
    private final Semaphore gate = new Semaphore(0);
    private final JdbcClient sql;

    Pauses(JdbcClient sql) {
        this.sql = sql;
    }

    @Override
    public void beforeBegin(TransactionExecution transaction) {
        reach("acquired");
    }

    /** JPA writes its changes during the commit, so this is between the read and the write. */
    @Override
    public void beforeCommit(TransactionExecution transaction) {
        reach("read");
    }

    @Override
    public void afterCommit(TransactionExecution transaction, Throwable failure) {
        reach("committed");
    }

    @PostMapping("/paused")
    int paused() {
        return gate.getQueueLength();
    }

    @PostMapping("/resume")
    void resume() {
        gate.release(paused());
    }

    private void reach(String point) {
        var request = ((ServletRequestAttributes) RequestContextHolder.currentRequestAttributes()).getRequest();
        if (!point.equals(request.getParameter("pause")) || request.getAttribute("paused") != null) {
            return;
        }
        request.setAttribute("paused", true);
        if (point.equals("read") && request.getParameter("idle") != null) {
            sql.sql("SELECT set_config('idle_in_transaction_session_timeout', ?, true)")
                .param(request.getParameter("idle")).query().listOfRows();
        }
        try {
            if (!gate.tryAcquire(10, TimeUnit.MINUTES)) {
                throw new IllegalStateException("the test has not resumed this request");
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }
}
