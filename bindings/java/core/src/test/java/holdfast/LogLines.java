// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.base.Daemons;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Collects the client's log until it is closed. */
final class LogLines extends Handler {
    private final Logger logger = Logger.getLogger("holdfast");
    private final List<String> lines = new CopyOnWriteArrayList<>();

    LogLines() {
        flush();
        logger.addHandler(this);
    }

    List<String> with(String text) {
        flush();
        return lines.stream().filter(line -> line.contains(text)).toList();
    }

    @Override
    public void publish(LogRecord line) {
        lines.add(line.getLevel().getName() + " " + line.getMessage());
    }

    @Override
    public void flush() {
        CompletableFuture.runAsync(() -> {}, Daemons::report).join();
    }

    @Override
    public void close() {
        logger.removeHandler(this);
    }
}
