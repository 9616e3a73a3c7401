// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Platform;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The pipes to one process of {@code holdfast serve}. No caller blocks on them, even if that process is stopped. */
final class AgentProcess {
    private static final int PIPE_BYTES = 4096;

    /** The words with which the agent was started. */
    final List<String> command;

    private final Process process;
    private final ExecutorService writer = Daemons.executor("holdfast-writer");
    private final ByteArrayOutputStream unsent = new ByteArrayOutputStream();
    private volatile boolean wasSilent;

    AgentProcess(List<String> command, Process process) {
        this.command = command;
        this.process = process;
    }

    /** Starts the thread that passes on each reply, and finally the reason why no more will come. */
    void listen(Consumer<Reply> onReply, Consumer<String> onEnd) {
        Daemons.start("holdfast-reader", () -> read(onReply, onEnd));
    }

    private void read(Consumer<Reply> onReply, Consumer<String> onEnd) {
        String cause = "see standard error";
        try (BufferedReader reader = new BufferedReader(new InputStreamReader(replies(), StandardCharsets.UTF_8))) {
            reader.lines().forEach(line -> onReply.accept(Reply.parse(line)));
        } catch (IOException | RuntimeException e) {
            cause = e.toString();
        } finally {
            onEnd.accept(cause);
        }
    }

    /** After each read, a decoder asks whether more has come. Two system calls for that would delay the reply. */
    private InputStream replies() {
        return new FilterInputStream(process.getInputStream()) {
            @Override
            public int available() {
                return 0;
            }
        };
    }

    /** Writes the line at once if it surely fits into the pipe, and leaves it to the writer's thread otherwise. */
    synchronized void write(byte[] line, boolean isPipeEmpty) {
        if (isPipeEmpty && line.length <= PIPE_BYTES) {
            flush(line);
            return;
        }
        if (unsent.size() == 0) writer.execute(this::gatherAndFlush);
        unsent.writeBytes(line);
    }

    private void gatherAndFlush() {
        Thread.yield(); // other callers may add their requests to this write
        flush(takeUnsent());
    }

    private void flush(byte[] lines) {
        try {
            process.getOutputStream().write(lines);
            process.getOutputStream().flush();
        } catch (IOException e) {
            // The agent has ended, which the reader reports.
        }
    }

    private synchronized byte[] takeUnsent() {
        byte[] lines = unsent.toByteArray();
        unsent.reset();
        return lines;
    }

    /** Ends the agent's input after the lines so far. The agent then exits as soon as its locks are free. */
    void closeInput() {
        writer.execute(() -> {
            try {
                process.getOutputStream().close();
            } catch (IOException e) {
                // The agent has ended already.
            }
        });
        writer.shutdown();
    }

    /** Tells whether the agent has exited by the deadline, and has delivered all its releases and marks. */
    boolean awaitCleanExit(Deadline deadline) {
        boolean hasExited = Interrupts.outlast(() -> process.waitFor(deadline.left(), TimeUnit.MILLISECONDS));
        return hasExited && process.exitValue() == 0;
    }

    /** Says how an agent has ended whose replies have stopped. It waits up to a second for the exit. */
    String describeEnd() {
        if (wasSilent) return "it did not answer, so the client has killed it";
        if (!Interrupts.outlast(() -> process.waitFor(1, TimeUnit.SECONDS))) return "the connection to it has broken";
        int status = process.exitValue();
        return status > 128 && !Platform.IS_WINDOWS ? "signal " + (status - 128) : "exit status " + status;
    }

    void killSilent() {
        wasSilent = true;
        process.toHandle().destroyForcibly();
    }
}
