// SPDX-License-Identifier: MIT
package bank;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Collects what the client logs. Without Boot's set-up of logging, that goes past the capture of a later test. */
class ClientLog implements BeforeEachCallback, AfterEachCallback {
    private final Logger logger = Logger.getLogger("holdfast");
    private final List<String> messages = new CopyOnWriteArrayList<>();

    @Override
    public void beforeEach(ExtensionContext context) {
        logger.setFilter(entry -> messages.add(entry.getMessage()));
    }

    @Override
    public void afterEach(ExtensionContext context) {
        logger.setFilter(null);
    }

    long count(String text) {
        return messages.stream().filter(message -> message.contains(text)).count();
    }
}
