// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.HoldfastException;
import holdfast.internal.base.Daemons;
import holdfast.internal.base.Platform;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Starts the agents of one store: the command that $HOLDFAST_AGENT names, the one in a jar, or the one on the PATH. */
final class Launcher {
    private static final String REMEDY = Platform.HAS_RELEASED_AGENT
            ? "put the command holdfast on the PATH, name it in HOLDFAST_AGENT, or add the jar with the classifier "
                    + Platform.CLASSIFIER + ", for which java.io.tmpdir must allow programs"
            : "a release has no agent for " + Platform.CLASSIFIER + ", so put the command holdfast on the PATH, or set "
                    + "HOLDFAST_AGENT to a command such as 'docker run -i --rm IMAGE serve'";

    private final String named =
            System.getenv().getOrDefault("HOLDFAST_AGENT", "").strip();

    /** Whether a jar has an agent, and that agent has not failed. */
    private boolean usesBundled = named.isEmpty() && BundledAgent.exists();

    private String bundledFailure = "";

    synchronized AgentProcess start() {
        try {
            if (usesBundled) return unpackAndRun();
        } catch (IOException e) {
            giveUpBundled(e.toString());
        }
        try {
            return run(command());
        } catch (IOException e) {
            String text = "cannot start the agent: " + bundledFailure + e + "; " + REMEDY;
            throw HoldfastException.of("HF_EAGENT", text, e);
        }
    }

    synchronized boolean usesBundled() {
        return usesBundled;
    }

    /** Makes later starts use the PATH. */
    synchronized void giveUpBundled(String reason) {
        if (!usesBundled) return;
        usesBundled = false;
        bundledFailure = "the bundled one has failed (" + reason + "), and so has the one on the PATH: ";
    }

    private List<String> command() {
        if (named.isEmpty()) return List.of("holdfast");
        return new File(named).isFile() ? List.of(named) : List.of(named.split("\\s+"));
    }

    /** One thread does this at a time: Linux refuses to run a file while another thread's new child has it open. */
    private static synchronized AgentProcess unpackAndRun() throws IOException {
        try (BundledAgent bundled = new BundledAgent()) {
            return run(List.of(bundled.unpack().toString()));
        }
    }

    private static AgentProcess run(List<String> words) throws IOException {
        List<String> command = new ArrayList<>(words);
        if (!words.getLast().equals("serve")) command.add("serve");
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().put("HOLDFAST_AGENT_FOR", programName());
        if (!Platform.IS_WINDOWS) builder.redirectError(ProcessBuilder.Redirect.INHERIT);
        return new AgentProcess(words, Platform.IS_WINDOWS ? startInOwnConsole(builder) : builder.start());
    }

    /** Returns a command for a message. A program from the PATH appears with its folder. */
    static String describe(List<String> words) {
        String program = words.get(0);
        if (words.size() > 1 || new File(program).getParent() != null) return String.join(" ", words);
        return Stream.of(Objects.toString(System.getenv("PATH"), "").split(File.pathSeparator))
                .map(folder -> new File(folder, Platform.IS_WINDOWS ? program + ".exe" : program))
                .filter(file -> file.isFile() && file.canExecute())
                .map(File::getPath)
                .findFirst()
                .orElse(program);
    }

    /** Returns the name that listings show: that of the jar or the main class, as jps has it. */
    private static String programName() {
        String main = System.getProperty("sun.java.command", "").split(" ", 2)[0];
        String file = main.replaceFirst(".*[/\\\\]", "");
        if (file.isEmpty()) return "java";
        return file.matches(".*\\.[jw]ar") ? file : file.substring(file.lastIndexOf('.') + 1);
    }

    /**
     * A child that inherits no stream gets a console of its own, which has no window. So neither Ctrl-C nor the closing
     * of this program's console reaches the agent.
     */
    private static Process startInOwnConsole(ProcessBuilder builder) throws IOException {
        Process process = builder.start();
        Daemons.start("holdfast-stderr", () -> relayMessages(process));
        return process;
    }

    private static void relayMessages(Process process) {
        try (InputStream messages = process.getErrorStream()) {
            messages.transferTo(System.err);
        } catch (IOException e) {
            // The agent has ended, which the reader of its replies reports.
        }
    }
}
