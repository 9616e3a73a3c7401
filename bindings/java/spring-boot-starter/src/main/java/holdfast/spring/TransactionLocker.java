// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.values.Options;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import org.springframework.util.ObjectUtils;
import org.springframework.util.StringUtils;

/**
 * The bean that takes the locks of {@link TransactionLock} from code. Its names get the same prefixes as the keys of
 * that annotation. It uses the application's only or primary transaction manager. All threads may share it.
 */
public class TransactionLocker {
    private final LockingManager manager;
    private final Prefixes prefixes;
    private final Translation translation;

    TransactionLocker(LockingManager manager, Prefixes prefixes, Translation translation) {
        this.manager = manager;
        this.prefixes = prefixes;
        this.translation = translation;
    }

    /**
     * Like {@link #lockIn(Collection, Option...)}, with a wait of at most 10 s.
     *
     * @param names the names of the locks
     */
    public void lockIn(String... names) {
        lockIn(Arrays.asList(names));
    }

    /**
     * Locks these names until the thread's open transaction ends.
     *
     * @param names at least one name, unless there is {@link Option#shared}. Their order does not matter
     * @param options {@link Option#waitAtMost}, by default 10 s, {@link Option#refresh} and {@link Option#lockOnly}
     * @throws HoldfastException.Busy if the wait ends first. The transaction can go on
     * @throws HoldfastException.Retry after a deadlock, or if the transaction's snapshot hides an earlier holder's
     *     commit. The transaction cannot commit then
     * @throws HoldfastException with {@code HF_ETRANSACTION} outside a transaction
     */
    public void lockIn(Collection<String> names, Option... options) {
        if (!manager.canJoin()) {
            String text = "no transaction is open; call lockIn inside @Transactional, or give it the work";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        Option[] all = withPrefix(options);
        translation.around(() -> manager.join(withPrefix(names), () -> null, all));
    }

    /**
     * Runs the work under these locks. The call joins the thread's open transaction, or else begins and commits one.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param names at least one name, unless there is {@link Option#shared}. Their order does not matter
     * @param work what to do under the locks
     * @param options {@link Option#waitAtMost}, {@link Option#refresh}, {@link Option#lockOnly} and
     *     {@link Option#retries}, as in {@link TransactionLock}
     * @return the result of the work
     * @throws E if the work throws it. A transaction that the call has begun is rolled back then
     */
    public <T, E extends Exception> T lockIn(Collection<String> names, Jdbc.LockedWork<T, E> work, Option... options)
            throws E {
        Option[] all = withPrefix(options);
        return translation.around(() -> joinOrBegin(withPrefix(names), () -> Translation.undoneIn(work), all));
    }

    @SuppressWarnings("unchecked") // only the work returns a result, or throws a checked exception
    private <T, E extends Exception> T joinOrBegin(List<String> whole, Jdbc.LockedWork<T, E> work, Option[] options)
            throws E {
        if (manager.canJoin()) return manager.join(whole, work, LockingManager.withoutRetries(options));
        try {
            return (T) manager.outside(() -> manager.begin(whole, work, options));
        } catch (Exception e) {
            throw (E) e;
        }
    }

    private Option[] withPrefix(Option[] options) {
        List<String> shared = withPrefix(Options.sharedNamesOf(Bridge.membersOf(options)));
        if (shared.isEmpty()) return options;
        return ObjectUtils.addObjectToArray(options, Option.shared(shared.toArray(String[]::new)));
    }

    private List<String> withPrefix(Collection<String> names) {
        if (!names.stream().allMatch(StringUtils::hasLength)) {
            throw HoldfastException.of("HF_EINVALID", "lockIn needs names that are neither null nor empty");
        }
        return names.stream()
                .map(prefixes.current()::concat)
                .distinct()
                .sorted()
                .toList();
    }
}
