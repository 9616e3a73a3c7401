// SPDX-License-Identifier: MIT
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;

/** Takes the place of ../worker/LockStep.java with the client of a release. */
final class LockStep {
    private LockStep() {}

    static String run(Call call, DataSource pool, Accounts accounts, List<String> names, Callable<String> rest) {
        throw new UnsupportedOperationException("this release has no transaction lock");
    }
}
