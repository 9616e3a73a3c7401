# SPDX-License-Identifier: MIT
"""Runs each library on each server against each mistake and case."""
import argparse
import collections
import contextlib
import functools
import os
import re
import subprocess
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import holdfast

import cases
import faults
import lock_faults
import programs
import progress
import pruning
import terms
import transaction_lock
from database import LAST_RELEASE, SERVERS, Database, connect, execute, serve
from deployments import DEPLOYMENTS
from escapes import ESCAPES
from features import FEATURES
from mistakes import LIMITS, MISTAKES
from old_mysql import install_on_old_servers
from quick import is_quick_cell, is_quick_row
from silent import pass_silent_holders
from sqlite_file import IMPOSSIBLE_CELLS, SqliteFile
from together import settle_together
from trial import Bench, Remains, Trial, Wrong
from worker import Refused, Stuck

HERE = Path(__file__).resolve().parent
LIBRARIES = {
    "java": "datasource spring-jdbc mybatis jpa jpa-in-view druid",
    "node": "pg mysql2 mariadb postgres.js knex kysely drizzle prisma typeorm sequelize mikroorm send",
    "python": "dbapi sqlalchemy django",
    "go": "sql pgx sqlx gorm",
    "c": "libpq libpqxx libmariadb libmariadb-scripts libmysqlclient sqlite3",
}
ONLY_ON = {"pg": "postgresql", "postgres.js": "postgresql", "pgx": "postgresql", "mysql2": "mysql", "mariadb": "mysql",
           "libpq": "postgresql", "libpqxx": "postgresql", "libmariadb": "mysql", "libmariadb-scripts": "mysql"}
OWN_SERVERS = {"sqlite3": ["sqlite"], "libmysqlclient": ["mysql"]}  # version 9 cannot log in to MariaDB
CROWDS = {"together": settle_together, "silent-holders": pass_silent_holders,
          "lock-in-by-all": transaction_lock.lock_together, "old-mysql": install_on_old_servers}
VERDICTS = {Wrong: "wrong", Remains: "remains", Refused: "refused", Stuck: "stuck"}
PASSING = ("right", "limit")


class Cell(NamedTuple):
    table: str
    name: str
    verdict: str
    reason: str
    note: str = ""


def parse_options():
    parser = argparse.ArgumentParser(prog="tests/clients/transactions/run BUILD", description=__doc__)
    parser.add_argument("build", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("workers", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--quick", action="store_true", help="the slice of the gate: each language on both dialects")
    parser.add_argument("--own-tests", action="store_true", help="only the own tests of Go, Java and Node")
    parser.add_argument("--mysql", action="store_true", help="only on MySQL, which takes the place of MariaDB")
    parser.add_argument("--joined", action="store_true", help="the mistakes, with the forms that join a transaction")
    parser.add_argument("--snapshot-isolation", action="store_true",
                        help="only on MariaDB, with innodb_snapshot_isolation on, as it is from version 11.6")
    parser.add_argument("--take-over", type=int, default=0, metavar="SECONDS", help="turn take-over on in all cells")
    parser.add_argument("--rows", default="", metavar="PATTERN", help="only these rows, such as node/prisma/mariadb")
    parser.add_argument("--cells", default="", metavar="PATTERN", help="only these cells, such as kill-")
    parser.add_argument("--jobs", type=int, default=2 * len(os.sched_getaffinity(0)), help="rows at once")
    options = parser.parse_args()
    options.form = "joined" if options.joined else "transact"
    options.released_workers = options.build / "transactions-released"
    options.holdfast = options.build / "cli/holdfast"
    return options


def is_chosen_row(options, language, library, server):
    if options.mysql or options.snapshot_isolation:
        if server != ("mysql" if options.mysql else "mariadb"):
            return False
    elif (options.quick or options.own_tests) and server == "mysql":
        return False
    if options.quick and not is_quick_row(language, library, server):
        return False
    return re.search(rf"\b(?:{options.rows})", f"{language}/{library}/{server}")


def rows_of(options):
    for language, libraries in LIBRARIES.items():
        if language == "c" and options.joined:  # it has no form that joins
            continue
        for library in libraries.split():
            for server in OWN_SERVERS.get(library, SERVERS):
                dialect = server.replace("mariadb", "mysql")
                if ONLY_ON.get(library, dialect) == dialect and is_chosen_row(options, language, library, server):
                    yield language, library, server


def cells_of(bench):
    """Yields the table, the name, the form and the function of each cell."""
    form = bench.options.form
    for name, function in MISTAKES.items():
        yield "mistakes", name, form, function
    if form == "joined":
        return
    yield from (("lock faults", *cell) for cell in lock_faults.cells_of(bench))
    for name, function in (FEATURES | DEPLOYMENTS[bench.database.dialect]).items():
        yield "features", name, form, function
    yield from cases_of(bench)
    for module in terms, faults, progress, programs, pruning:
        yield from ((module.__name__, *cell) for cell in module.cells_of(bench))
    yield from (("lock", *cell) for cell in transaction_lock.cells_of(bench))
    # These come last, because the table stays protected.
    yield from (("protected", name, form, function) for name, function in ESCAPES.items())
    yield from (("protected", *cell) for cell in transaction_lock.ON_A_PROTECTED_TABLE)


def is_chosen_cell(bench, table, name):
    if bench.database.dialect == "sqlite" and (table == "protected" or re.search(IMPOSSIBLE_CELLS, name)):
        return False
    return re.search(bench.options.cells, name) and (not bench.options.quick or is_quick_cell(bench, table, name))


def cases_of(bench):
    for table, form in ("cases", "transact"), ("joined cases", "joined"):
        for name, case in cases.CASES.items():
            if expected := cases.expectation(case, form, bench):
                yield table, name, form, functools.partial(cases.check, case, expected)


def judge(bench, table, name, function):
    try:
        if table == "protected":
            bench.protect()
        function(trial := Trial(bench))
        return Cell(table, name, "right", "", trial.note)
    except tuple(VERDICTS) as error:
        verdict = VERDICTS[type(error)]
        is_named = table == "mistakes" and verdict == "remains" and bench.database.dialect in LIMITS.get(name, ())
        return Cell(table, name, "limit" if is_named else verdict, str(error))
    except Exception:
        return Cell(table, name, "broken", traceback.format_exc())
    finally:
        bench.end_cell()


def prepare(bench):
    """The clients install their schema themselves, over that of the last release."""
    bench.database.install(LAST_RELEASE)
    bench.worker(0)(command="install").require_ok()
    if bench.options.take_over and bench.database.dialect != "sqlite":
        bench.database.take_over(bench.options.take_over)


def run_cells(bench):
    try:
        with bench.database.connected():
            for table, name, form, function in cells_of(bench):
                if is_chosen_cell(bench, table, name):
                    bench.form = form
                    yield judge(bench, table, name, function)
    finally:
        bench.end_cell(keeps_workers=False)


def run_row(options, urls, row):
    language, library, server = row
    database = (SqliteFile if server == "sqlite" else Database)(urls[server])
    bench, cells = Bench(language, library, database, options), []
    try:
        prepare(bench)
        with contextlib.closing(run_cells(bench)) as judged:
            for cell in judged:
                cells.append(cell)
                if options.quick and not options.cells and cell.verdict not in PASSING:
                    break
    except Exception:
        cells.append(Cell("features", "install", "broken", traceback.format_exc()))
        bench.end_cell(keeps_workers=False)
    report_row("/".join(row), cells)
    return cells


def run_together(options, urls, rows, server, name):
    """Takes the first library of each language that has a row on this server."""
    libraries = {language: library for language, library, at in reversed(rows) if at == server}
    if len(libraries) < 2 or (name == "old-mysql" and server != "mysql"):
        return []
    if name == "old-mysql" and "python" in libraries:
        libraries["python"] = "dbapi"  # Django refuses such a server by itself
    database = Database(urls[server])
    database.install()
    benches = [Bench(language, library, database, options) for language, library in libraries.items()]
    cells = [judge(benches[0], name, server, lambda _: print(f"{server}: {CROWDS[name](benches)}"))]
    for bench in benches:
        bench.end_cell(keeps_workers=False)
    report_row(f"{name}/{server}", cells)
    return cells


def run_own_tests(options, urls, language):
    """Runs the tests of what only one language can get wrong."""
    databases = [Database(url) for server, url in urls.items() if server in SERVERS]
    for database in databases:
        database.install()
    argv = [HERE / language / "test", options.workers / language, *(database.url for database in databases)]
    ended = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=3600)
    cells = [Cell("own tests", language, "broken" if ended.returncode else "right", ended.stdout[-6000:])]
    report_row(f"{language}/test", cells)
    return cells


def jobs_of(options, urls, rows):
    """Yields each function with its arguments. The own tests come first, because they take longest."""
    if not (options.joined or options.cells or (options.quick and (options.mysql or options.snapshot_isolation))):
        for language in dict.fromkeys(language for language, _, _ in rows if (HERE / language / "test").exists()):
            yield run_own_tests, options, urls, language
    if options.own_tests:
        return
    yield from ((run_row, options, urls, row) for row in rows)
    for name in CROWDS:
        if re.search(options.cells, name) and not (options.joined or options.quick):
            yield from ((run_together, options, urls, rows, server, name) for server in urls)


def report_row(row, cells):
    counts = collections.Counter(cell.verdict for cell in cells)
    lines = [f"{row:32}" + ", ".join(f"{count} {verdict}" for verdict, count in counts.most_common())]
    for cell in cells:
        if cell.note:
            lines.append(f"    {cell.name}: {cell.note}")
        if cell.verdict not in PASSING:
            reason = cell.reason if cell.verdict == "broken" else cell.reason[:300]
            lines.append(f"    {cell.table}: {cell.name}: {cell.verdict}: {reason}")
    print("\n".join(lines), flush=True)


def report_totals(cells):
    verdicts = (*PASSING, *VERDICTS.values(), "broken")
    print(f"\n{'':16}{'cells':>7}" + "".join(f"{verdict:>9}" for verdict in verdicts))
    for table in dict.fromkeys(cell.table for cell in cells):
        counts = collections.Counter(cell.verdict for cell in cells if cell.table == table)
        print(f"{table:16}{counts.total():7}" + "".join(f"{counts[verdict]:9}" for verdict in verdicts))
    limits = collections.Counter(cell.name for cell in cells if cell.verdict == "limit")
    print("limits:", ", ".join(f"{name} {count}" for name, count in limits.items()) or "none")


def main():
    options = parse_options()
    rows = list(rows_of(options))
    if not rows:
        sys.exit(f"no row matches {options.rows!r}; a row is LANGUAGE/LIBRARY/SERVER")
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=options.build))
        os.chmod(folder, 0o755)  # the servers may run as another user
        options.store = f"sqlite://{folder}/locks.db"
        os.environ.update(HOLDFAST_AGENT=str(options.holdfast), HOLDFAST_STORE=options.store)
        options.locks = stack.enter_context(holdfast.Store(options.store))
        servers = dict.fromkeys(server for _, _, server in rows)
        urls = {server: stack.enter_context(serve(options.build, server, folder)) for server in servers}
        if options.snapshot_isolation:
            with connect(urls["mariadb"]) as connection:
                execute(connection, "SET GLOBAL innodb_snapshot_isolation = ON")
        pool = stack.enter_context(ThreadPoolExecutor(options.jobs))
        results = [pool.submit(*job) for job in jobs_of(options, urls, rows)]
        cells = [cell for result in results for cell in result.result()]
    report_totals(cells)
    failing = ("broken",) if options.joined else (*VERDICTS.values(), "broken")
    sys.exit(not cells or any(cell.verdict in failing for cell in cells))


main()
