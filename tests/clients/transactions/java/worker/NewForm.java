// SPDX-License-Identifier: MIT
import holdfast.Codec;
import holdfast.Option;
import holdfast.Transaction;
import holdfast.Transactions;
import java.util.List;

/** The commands in which Holdfast runs the transaction. */
final class NewForm {
    private final Library library;
    private final Transactions<?> transactions;

    NewForm(Library library, Transactions<?> transactions) {
        this.library = library;
        this.transactions = transactions;
    }

    String transact(Call call) throws Exception {
        if (call.get("peek") != null) library.peek(call);
        if (call.get("inside") != null) return library.inTransaction(() -> lockAndWork(call));
        return lockAndWork(call);
    }

    String install() {
        transactions.installGuards();
        return "";
    }

    String prune() {
        transactions.pruneGuards();
        return "";
    }

    private String lockAndWork(Call call) throws Exception {
        List<Option> options = call.options("request", "wait", "keep", "lease", "every");
        if (call.get("retries") != null) options.add(Option.retries(Integer.parseInt(call.get("retries"))));
        Runnable nested = () -> run(call, transaction -> "");
        return run(call, transaction -> call.work(accounts(transaction), nested), options.toArray(Option[]::new));
    }

    private <E extends Exception> String run(Call call, Transactions.Work<Transaction, String, E> work,
            Option... options) throws E {
        if (call.get("key") == null) return transactions.run(call.all("name"), work::run, options);
        return transactions.once(call.all("name"), call.get("key"), Codec.TEXT, work::run, options);
    }

    /** Spring's libraries find the transaction by themselves. */
    private Accounts accounts(Transaction transaction) {
        return library instanceof Accounts accounts ? accounts : new PlainJdbc.Table(transaction.connection());
    }
}
