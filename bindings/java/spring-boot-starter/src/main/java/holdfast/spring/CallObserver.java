// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.concurrent.Callable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.ClassUtils;

/** What surrounds an annotated call. It keeps Micrometer's classes away from an application that lacks them. */
interface CallObserver {
    CallObserver NONE = (settings, call, steps) -> steps.call();

    static CallObserver of(BeanFactory beans) {
        ClassLoader loader = CallObserver.class.getClassLoader();
        boolean hasMicrometer = ClassUtils.isPresent("io.micrometer.observation.ObservationRegistry", loader);
        return hasMicrometer ? CallObservations.of(beans) : NONE;
    }

    Object observe(Settings settings, Call call, Callable<?> steps) throws Exception;
}
