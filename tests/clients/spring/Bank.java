// SPDX-License-Identifier: MIT
package shop;

import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.io.IOException;
import java.time.Duration;
import org.redisson.api.RFencedLock;
import org.redisson.api.RedissonClient;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.Configuration;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.config.annotation.InterceptorRegistry;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;

/** Deposits of 1. Copy only guarded() and once(): the others are traps and controls. */
@RestController
@RequestMapping("/bank/{id}")
class Bank {
    /** Spring Boot's default, which the example turns off: one persistence context for the whole request. */
    @Configuration
    static class OpenInView implements WebMvcConfigurer {
        @Autowired private EntityManagerFactory factory;

        @Override
        public void addInterceptors(InterceptorRegistry registry) {
            var interceptor = new OpenEntityManagerInViewInterceptor();
            interceptor.setEntityManagerFactory(factory);
            registry.addWebRequestInterceptor(interceptor).addPathPatterns("/bank/**");
        }
    }

    @Autowired private Guards guards;
    @Autowired private Locks locks;
    @Autowired private RedissonClient redisson;
    @Autowired private TransactionTemplate transactions;
    @Autowired private EntityManager entities;
    @Autowired private JdbcClient sql;

    @PostMapping("/guarded")
    long guarded(@PathVariable String id) {
        logIn(id);
        return guards.transaction(id, () -> deposit(id));
    }

    @PostMapping("/once")
    String once(@PathVariable String id, @RequestParam boolean fail) throws IOException {
        return guards.once(id, Duration.ofDays(1), () -> depositUnless(fail, id));
    }

    @PostMapping("/echo-once")
    String echoOnce(@PathVariable String id, @RequestParam String reply) {
        return guards.once(id, Duration.ofDays(1), () -> reply);
    }

    @PostMapping("/commit-inside")
    String commitInside(@PathVariable String id) {
        return guards.once(id, Duration.ofDays(1), () -> {
            sql.sql("COMMIT").update();
            throw new IllegalStateException("the second half of the work has failed");
        });
    }

    /** The control differs from guarded() only in the guard. */
    @PostMapping("/lock-alone")
    @SuppressWarnings("try")
    long lockAlone(@PathVariable String id) {
        logIn(id);
        try (var grant = locks.acquire(id)) {
            entities.clear();
            return transactions.execute(status -> deposit(id));
        }
    }

    @PostMapping("/cached-entity")
    long cachedEntity(@PathVariable String id) {
        logIn(id);
        try (var grant = locks.acquire(id)) {
            return guardAndDeposit(grant.stamp(), id);
        }
    }

    @PostMapping("/merged-entity")
    long mergedEntity(@PathVariable String id) {
        Account account = logIn(id);
        return guards.transaction(id, () -> ++entities.merge(account).balance);
    }

    @PostMapping("/lock-inside")
    @Transactional
    @SuppressWarnings("try")
    long lockInside(@PathVariable String id) {
        try (var grant = locks.acquire(id)) {
            return deposit(id);
        }
    }

    @PostMapping("/guards-inside")
    @Transactional
    long guardsInside(@PathVariable String id) {
        return guards.transaction(id, () -> deposit(id));
    }

    @PostMapping("/plain-counter")
    long plainCounter(@PathVariable String id) {
        RFencedLock lock = redisson.getFencedLock(id);
        try (var grant = new Locks.Grant(lock, Locks.stamp(id, lock.lockAndGetToken()))) {
            return guardAndDeposit(grant.stamp(), id);
        }
    }

    @PostMapping("/interrupted")
    boolean interrupted(@PathVariable String id) {
        guards.transaction(id, () -> {
            Thread.currentThread().interrupt();
            return deposit(id);
        });
        return Thread.interrupted();
    }

    @ExceptionHandler
    ResponseEntity<String> failed(Exception error) {
        var status = error instanceof Locks.Busy ? HttpStatus.CONFLICT : HttpStatus.INTERNAL_SERVER_ERROR;
        return ResponseEntity.status(status).body(error.toString());
    }

    private Account logIn(String id) {
        return entities.createQuery("FROM Account WHERE id = :id", Account.class).setParameter("id", id)
            .getSingleResult();
    }

    private long deposit(String id) {
        return ++entities.find(Account.class, id).balance;
    }

    private String depositUnless(boolean fail, String id) throws IOException {
        if (fail) {
            throw new IOException("the receipt printer is offline");
        }
        return "balance " + deposit(id);
    }

    private long guardAndDeposit(String stamp, String id) {
        return transactions.execute(status -> {
            sql.sql("SELECT holdfast_guard(?)").param(stamp).query().listOfRows();
            return deposit(id);
        });
    }
}
