// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.UUID;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;

/** The web request that the calling thread serves. This class needs spring-web. */
final class WebRequests {
    private WebRequests() {}

    /** Runs the action when that request ends, unless the thread has only inherited it from another. */
    static void atEnd(Runnable action) {
        RequestAttributes request = RequestContextHolder.getRequestAttributes();
        if (request == null) return;
        Thread thread = Thread.currentThread();
        Runnable onOwnThread = () -> {
            if (Thread.currentThread() == thread) action.run();
        };
        String name = "holdfast-" + UUID.randomUUID();
        request.registerDestructionCallback(name, onOwnThread, RequestAttributes.SCOPE_REQUEST);
    }
}
