// SPDX-License-Identifier: MIT
package ledger;

import jakarta.persistence.LockModeType;
import java.sql.Connection;
import java.sql.Savepoint;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import ledger.Model.Customer;
import ledger.Model.Item;
import ledger.Model.Part;
import ledger.Program.Action;
import ledger.Program.Change;
import ledger.Program.Kind;
import ledger.Program.Step;
import org.hibernate.Hibernate;

/** One run of a program on rows of its own, with FOR UPDATE or with Holdfast. */
final class Run {
    static final int NO_RIVAL = -1;

    private static final int OF_RIVAL = 1000;

    /** The amount of each kind and the sum of its parts, and what the program has paid. */
    final List<Integer> rows = new ArrayList<>();
    /** What the program has read after its commit. */
    final List<Integer> answers = new ArrayList<>();
    /** Null unless the program has failed. */
    RuntimeException failure;
    /** Whether the program has used the rival's item, and has then locked while that item was stale. */
    boolean hasDecidedBeforeLock;
    /** Whether the session had the rival's item from before the rival's commit at such a lock. */
    boolean wasStaleAtLock;
    /** Whether a lock has changed an amount, or has replaced a collection or a mutable value. */
    boolean hasChangedObject;

    private final Ledger ledger;
    private final Program program;
    /** Null for FOR UPDATE. */
    private final Locks locks;
    private final int rivalStep;
    private final long id;
    private final long otherId;
    private final Map<Kind, Item> items = new EnumMap<>(Kind.class);
    private final Map<Kind, List<Part>> lists = new EnumMap<>(Kind.class);
    private final Set<Kind> withParts = EnumSet.noneOf(Kind.class);
    private final Set<Kind> used = EnumSet.noneOf(Kind.class);
    private final List<Kind> changes = new ArrayList<>();
    private int committedChanges;
    private int next;
    private boolean isLocked;
    private boolean hasRivalCommitted;
    private boolean isStale;
    private boolean hasGivenUp;

    Run(Ledger ledger, Program program, Locks locks, int rivalStep, long otherId) {
        this.ledger = ledger;
        this.program = program;
        this.locks = locks;
        this.rivalStep = rivalStep;
        this.otherId = otherId;
        id = ledger.newItems();
        try {
            if (program.isInView()) ledger.inView(this::runSteps);
            else runSteps();
        } catch (RuntimeException e) {
            failure = e;
        }
        isLocked = false;
        next = Integer.MAX_VALUE;
        letRivalCommit();
        readRows();
    }

    private void readRows() {
        for (Kind kind : Kind.values()) {
            rows.addAll(List.of(ledger.amount(kind.table(), id), ledger.sumOfParts(kind.table(), id)));
        }
        rows.add(ledger.amount("paid", id));
    }

    boolean hasSameResult(Run other) {
        return failure == null && other.failure == null && rows.equals(other.rows) && answers.equals(other.answers);
    }

    /** Tells whether the amount is not the sum of all committed changes. */
    boolean hasLostUpdate(Kind kind) {
        long own = changes.stream().limit(committedChanges).filter(kind::equals).count();
        boolean isOfRival = rivalStep != NO_RIVAL && program.rival().kind() == kind && changesAmount();
        return rows.get(2 * kind.ordinal()) != 1 + own + (isOfRival ? OF_RIVAL : 0);
    }

    /** Runs the steps up to the next commit, or to the end. */
    private void runSteps() {
        while (next < program.steps().size() && !hasGivenUp) {
            letRivalCommit();
            Step step = program.steps().get(next++);
            if (step.action() == Action.COMMIT) return;
            run(step.action(), step.kind());
        }
    }

    private void run(Action action, Kind kind) {
        switch (action) {
            case FIND -> items.put(kind, ledger.entities.find(kind.type, id));
            case PROXY -> items.put(kind, ledger.entities.getReference(kind.type, id));
            case QUERY -> items.put(kind, query(kind));
            case FETCH -> fetch(kind, "p.amount > 0");
            case FETCH_FILTERED -> fetch(kind, "p.amount < 10");
            case CHECK -> hasGivenUp = use(kind).amount() > OF_RIVAL;
            case PAY_AMOUNT -> ledger.pay(id, use(kind).amount());
            case PAY_PARTS -> ledger.pay(id, sumOfParts(kind));
            case CHANGE -> change(kind);
            case ADD_PART -> addPart(kind);
            case FLUSH -> ledger.entities.flush();
            case SAVEPOINT -> payAndUndo();
            case BEGIN -> commitAfter(() -> ledger.inTransaction(this::runSteps));
            case BEGIN_LOCKED -> commitAfter(() -> lock(id, this::runSteps));
            case LOCK -> lock(id, () -> {});
            case LOCK_OTHER -> lock(otherId, () -> {});
            case USE -> answer(kind);
            case COMMIT -> throw new IllegalArgumentException("a commit ends a run of steps");
        }
    }

    private Item query(Kind kind) {
        String query = "SELECT i FROM " + kind.type.getSimpleName() + " i WHERE i.id = :id";
        return ledger.entities.createQuery(query, kind.type).setParameter("id", id).getSingleResult();
    }

    private void fetch(Kind kind, String condition) {
        items.put(kind, ledger.fetch(kind.type, id, condition));
        withParts.add(kind);
        lists.putIfAbsent(kind, items.get(kind).parts());
    }

    private Item use(Kind kind) {
        used.add(kind);
        return items.computeIfAbsent(kind, absent -> ledger.entities.find(kind.type, id));
    }

    private int sumOfParts(Kind kind) {
        withParts.add(kind);
        return use(kind).parts().stream().mapToInt(Part::amount).sum();
    }

    private void change(Kind kind) {
        use(kind).add(1);
        changes.add(kind);
    }

    private void addPart(Kind kind) {
        lists.computeIfAbsent(kind, absent -> use(kind).parts()).add(use(kind).newPart());
    }

    private void payAndUndo() {
        ledger.jdbc.execute((Connection connection) -> {
            Savepoint savepoint = connection.setSavepoint();
            ledger.pay(id, 7);
            connection.rollback(savepoint);
            return null;
        });
    }

    private void answer(Kind kind) {
        if (isLoaded(kind)) answers.add(items.get(kind).amount());
        if (withParts.contains(kind)) answers.add(sumOfParts(kind));
    }

    /** Without a session, a proxy may not be readable. */
    private boolean isLoaded(Kind kind) {
        return items.containsKey(kind)
                && program.steps().stream().noneMatch(new Step(Action.PROXY, kind)::equals);
    }

    private void commitAfter(Runnable transaction) {
        transaction.run();
        committedChanges = changes.size();
        isLocked = false;
    }

    private void lock(long account, Runnable work) {
        hasDecidedBeforeLock |= isStale && used.contains(program.rival().kind());
        wasStaleAtLock |= isStale;
        List<Object> before = contentsOfItems();
        Runnable locked = () -> {
            hasChangedObject |= !before.equals(contentsOfItems());
            isLocked = true;
            isStale = false;
            work.run();
        };
        if (locks == null) {
            ledger.inTransaction(() -> {
                ledger.entities.find(program.account().type, account, LockModeType.PESSIMISTIC_WRITE);
                locked.run();
            });
        } else {
            program.form().run(locks, "account:" + account, locked);
        }
    }

    private List<Object> contentsOfItems() {
        List<Object> contents = new ArrayList<>();
        for (Item each : items.values()) {
            if (!Hibernate.isInitialized(each)) continue;
            contents.addAll(List.of(each.amount(), System.identityHashCode(each.parts())));
            if (!(Hibernate.unproxy(each) instanceof Customer customer)) continue;
            contents.addAll(List.of(customer.settings, customer.notes)); // their classes have no equals()
        }
        return contents;
    }

    private boolean changesAmount() {
        Change change = program.rival().change();
        return change == Change.AMOUNT || change == Change.AMOUNT_AND_NEW_PART;
    }

    private void letRivalCommit() {
        Kind kind = program.rival().kind();
        if (rivalStep == NO_RIVAL || next < rivalStep || hasRivalCommitted) return;
        if ((isLocked && kind == program.account()) || !isFree(kind)) return;
        List<String> statements = new ArrayList<>();
        if (changesAmount()) statements.add("UPDATE @ SET amount = amount + " + OF_RIVAL + " WHERE id = #");
        if (kind.isVersioned()) statements.add("UPDATE @ SET version = version + 1 WHERE id = #");
        switch (program.rival().change()) {
            case NEW_PART, AMOUNT_AND_NEW_PART -> statements.add("INSERT INTO part (@, amount) VALUES (#, 5)");
            case CHANGED_PART -> statements.add("UPDATE part SET amount = 3 WHERE @ = # AND amount = 2");
            case DELETED_PART -> statements.add("DELETE FROM part WHERE @ = # AND amount = 2");
            case AMOUNT -> {}
        }
        statements.forEach(sql -> ledger.rival.execute(sql.replace("@", kind.table()).replace("#", "" + id)));
        hasRivalCommitted = true;
        isStale = items.containsKey(kind) || (kind == Kind.PURCHASE && items.containsKey(Kind.CART));
    }

    /** The rival runs on the program's thread, so it must not wait for a row. */
    private boolean isFree(Kind kind) {
        String ofItem = "SELECT id FROM %s WHERE id = %d FOR UPDATE SKIP LOCKED".formatted(kind.table(), id);
        return !ledger.rival.queryForList(ofItem).isEmpty();
    }

    @Override
    public String toString() {
        return rows + " " + answers + (failure == null ? "" : " " + failure);
    }
}
