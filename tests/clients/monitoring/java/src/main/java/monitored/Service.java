// SPDX-License-Identifier: MIT
package monitored;

import holdfast.HoldfastException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** A service with Actuator, and without any code for metrics. Each answer is the outcome in one word. */
@SpringBootApplication
@RestController
public class Service {
    private final Work work;

    Service(Work work) {
        this.work = work;
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Service.class, arguments);
    }

    @GetMapping("/lock")
    String lock(String name, @RequestParam(defaultValue = "0") long hold) throws InterruptedException {
        work.hold(name, hold);
        return "ok";
    }

    @GetMapping("/settle")
    String settle(String name, String key, @RequestParam(defaultValue = "0") long hold) throws InterruptedException {
        AtomicBoolean hasRun = new AtomicBoolean();
        work.settle(name, key, hold, hasRun);
        return hasRun.get() ? "committed" : "repeated";
    }

    @ExceptionHandler
    String outcomeOf(Exception error) {
        if (error instanceof HoldfastException.Busy) return "busy";
        if (error instanceof HoldfastException.Lost) return "lost";
        if (error instanceof HoldfastException.Stale) return "stale";
        return "failed";
    }
}
