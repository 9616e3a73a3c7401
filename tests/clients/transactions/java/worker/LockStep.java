// SPDX-License-Identifier: MIT
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.SpringGuards;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;

/** Runs the rest of a work under transaction locks. */
final class LockStep {
    private LockStep() {}

    static String run(Call call, DataSource pool, Accounts accounts, List<String> all, Callable<String> rest)
            throws Exception {
        List<Option> options = call.options("wait");
        List<String> names = all.stream().filter(name -> !name.startsWith("~")).toList();
        String[] shared = all.stream()
                .filter(name -> name.startsWith("~"))
                .map(name -> name.substring(1))
                .toArray(String[]::new);
        if (shared.length > 0) { // this file is also compiled against a release that lacks the option
            options.add((Option) Option.class.getMethod("shared", String[].class).invoke(null, (Object) shared));
        }
        if (accounts instanceof PlainJdbc.Table table) {
            if (call.get("spare") != null) options.add(Option.takeOverThrough(pool));
            return Jdbc.lockIn(table.connection(), names, rest::call, options.toArray(Option[]::new));
        }
        new SpringGuards(pool).lockIn(names, options.toArray(Option[]::new));
        return rest.call();
    }
}
