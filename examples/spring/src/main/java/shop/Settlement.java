// SPDX-License-Identifier: MIT
package shop;

import jakarta.persistence.EntityManager;
import java.time.Duration;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

/** Handles one settlement request, with the lock names and the tables of the C demo. */
@RestController
class Settlement {
    private static final int CHARGED = 1, DECLINED = 2; // the ledger's answers
    private static final long MAX_CENTS = 4000;

    private final Guards guards;
    private final EntityManager entities;
    private final JdbcClient sql;

    Settlement(Guards guards, EntityManager entities, JdbcClient sql) {
        this.guards = guards;
        this.entities = entities;
        this.sql = sql;
    }

    @PostMapping("/orders/{id}/settle")
    String settle(@PathVariable String id) {
        return guards.once("settle:" + id, Duration.ofDays(1), () -> {
            Order order = entities.find(Order.class, id);
            if (order == null) {
                throw new ResponseStatusException(HttpStatus.NOT_FOUND, "no order " + id);
            }
            // A C worker writes no mark, and may have died between its charge and the order's status.
            int answer = sql.sql("SELECT answer FROM settlement_entries WHERE id = ?").param(id)
                .query(Integer.class).optional().orElseGet(() -> charge(order));
            order.status = answer == CHARGED ? Order.Status.SETTLED : Order.Status.FAILED;
            return answer == CHARGED ? "settled" : "declined";
        });
    }

    private int charge(Order order) {
        int answer = order.amountCents <= MAX_CENTS ? CHARGED : DECLINED;
        sql.sql("INSERT INTO settlement_entries VALUES (?, ?, ?)").params(order.id, answer, order.amountCents).update();
        return answer;
    }

    @ExceptionHandler({Locks.Busy.class, Guards.Stale.class})
    @ResponseStatus(HttpStatus.CONFLICT)
    String processing() {
        return "processing";
    }
}
