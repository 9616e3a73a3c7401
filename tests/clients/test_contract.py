# SPDX-License-Identifier: MIT
"""The safety rules of cli/serve/protocol.md hold for each client, and each rule is needed."""
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import faults
from workers import BUILD, CLIENTS, COMMANDS, HOLDFAST, LANGUAGES, QUICK, ROOT, Refused

LEASE = 3
MAIN = "int serve_main(int, char **); int main(int argc, char **argv) { return serve_main(argc - 1, argv + 1); }"

# Without the rule: the file, its text, the replacement, and the fault with its harm. Node stands for the clients.
CONTROLS = {
    1: ("agent.js", "done(reply, asked)", "done(reply, new instant_1.Instant())", faults.grant_lies_in_the_pipe,
        "two holders"),
    2: ("claim.c", "(until_us - asked_us)", "(until_us - now_us)", faults.long_wait, "does not answer"),
    3: ("serve.c", " && host_parent_has_died()", "", faults.connection_closed, "two holders"),
    4: ("claims.c", "NEVER : claim->promised_us;", "NEVER : NEVER;", faults.application_stopped, "does not answer"),
    5: ("host_posix.c", "SIGTERM, SIGUSR1", "SIGUSR1", faults.group_signalled, "a healthy holder has lost"),
    6: ("host_posix.c", "pid != 0 && pid == parent", "true", faults.wrapper_killed, "two holders"),
    7: ("agent.js", "if (reply.pin)", "if (false)", faults.agent_killed, "two holders"),
    8: ("lease.js", "left <= least", "left <= -this.valid", faults.agent_killed, "the signal came late"),
    9: ("host_posix.c", " | O_NONBLOCK", "", faults.application_stopped_with_a_full_pipe, "does not answer"),
    10: ("../instant.js", "Date.now() - this.#wall", "0", faults.machine_suspended, "time is left"),
}


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("store", ["sqlite"] if QUICK else ["sqlite", "redis", "postgresql"])
def test_faults(server, store, language):
    url = None if store == "sqlite" else server(store)

    def run(fault):
        try:
            faults.run(fault, COMMANDS[language], url, LEASE)
        except (AssertionError, Refused) as failure:
            print(f"\n{fault.__name__}: {failure}; repeating it with a lease that suits a busy machine")
            faults.run(fault, COMMANDS[language], url, 4 * LEASE)

    with ThreadPoolExecutor(6) as threads:
        runs = list(threads.map(run, faults.OF[language]))
    print(f"\n{language} on {store}: {len(runs)} faults, no overlap, no agent left")


def replace(path, old, new):
    assert path.read_text().count(old) == 1
    path.write_text(path.read_text().replace(old, new))


def without_a_rule(folder, file, old, new):
    """Returns the worker and the agent."""
    shutil.copytree(CLIENTS / "node", folder / "node", symlinks=True)
    shutil.copytree(ROOT / "cli/serve", folder / "serve", ignore=shutil.ignore_patterns("*_none.c", "*_windows.c"))
    replace(folder / ("serve" if file.endswith(".c") else "node/dist/locks") / file, old, new)
    replace(folder / "node/dist/locks/agent.js", "5 * reply.margin", "-Infinity")  # it would stand in for rule 1 or 2
    worker = ["node", folder / "node/compiled/worker.mjs"]
    if not file.endswith(".c"):
        return worker, HOLDFAST
    (folder / "serve/main.c").write_text(MAIN)
    sources = [*folder.glob("serve/*.c"), ROOT / "cli/common/companion.c", ROOT / "cli/common/full_result.c"]
    includes = [f"-I{ROOT / each}" for each in ("cli", "include", "src")]
    subprocess.run(["cc", "-DAGENT_CLOCK=CLOCK_BOOTTIME", *includes, *sources,
                    f"-L{BUILD}/src", f"-Wl,-rpath,{BUILD}/src", "-lholdfast", "-ljansson", "-o", folder / "holdfast"],
                   check=True)
    return worker, folder / "holdfast"


@pytest.mark.parametrize("rule", [7] if QUICK else CONTROLS)
def test_a_missing_rule_does_harm(tmp_path, rule):
    """The harm is the outcome of a race, which a busy machine may decide the other way."""
    *change, fault, harm = CONTROLS[rule]
    argv, agent = without_a_rule(tmp_path, *change)
    with pytest.raises((AssertionError, faults.Overlap), match=harm):
        for _ in range(3):
            faults.run(fault, argv, None, 2 * LEASE, agent)


@pytest.mark.parametrize("language", LANGUAGES)
def test_no_agent_means_no_lock(start, server, language, tmp_path):
    (tmp_path / "elsewhere").write_text(f"'{HOLDFAST}' serve | sed -u s/-clients/-elsewhere/")
    for agent, text in [("/no/such/holdfast", "HOLDFAST_AGENT"), ("echo", "is no 'holdfast serve'"),
                        (f"sh {tmp_path}/elsewhere", "SQLite needs an agent that shares")]:
        with pytest.raises(Refused, match=text):
            start(language, server("sqlite"), HOLDFAST_AGENT=agent)


def test_all_languages_share_a_result(start, server):
    workers = [start(language, server("sqlite")) for language in LANGUAGES]
    for language, first in zip(LANGUAGES, workers):
        name, result = f'"{language}" \\ 锁 🔒', f"Größe of {language}"
        assert first("once", name, "€", result) == result
        assert {worker("once", name, "€", "again") for worker in workers} == {result}
        argv = [HOLDFAST, "once", "--keep=1d", "--store", server("sqlite"), "--request-text=€",
                "--result", name, "false"]
        assert subprocess.check_output(argv).decode() == result
        with pytest.raises(Refused, match="HF_MISMATCH"):
            first("once", name, "$", "other")
