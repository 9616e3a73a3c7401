# SPDX-License-Identifier: MIT
"""Chooses the rows and cells of --quick."""
import re

# The gate's slice has one main row for each language and dialect. Its side rows reach the clients' other ways to begin
# and commit, and have only the cells that depend on those.
MAIN_ROWS = """
    java/spring-jdbc/mariadb java/datasource/postgresql python/sqlalchemy/mariadb python/dbapi/postgresql
    node/knex/mariadb node/knex/postgresql go/sql/mariadb go/gorm/postgresql c/libmariadb/mariadb c/libpq/postgresql
""".split()
SIDE_ROWS = """
    java/jpa/postgresql java/datasource/mariadb python/django/postgresql python/dbapi/mariadb
    node/pg/postgresql node/mysql2/mariadb go/pgx/postgresql c/libmariadb-scripts/mariadb c/sqlite3/sqlite
    c/libpqxx/postgresql
""".split()
SIDE_CELLS = (r"terms:|faults:|programs:|pruning: prunes|cases: (done|inside|an?-.*mark)|"
              r"features: (round|missing)|"
              r"mistakes: (swallowed-error|inner-roll)|"
              r"protected: (correct|no-lock|late-error|late-roll|lock-in-permission$)|lock: lock-in-old-and-new-name")
# A main row has only these cells of the transaction lock.
LOCK_CELLS = r"lock-in-(waiter|busy|shared|crossed-with-key|silent-sql|old-and-new-name|permission(-with-key)?)"
# Each row has these cells of lock_faults.py, and a main row has a few more.
LOCK_FAULTS = r"lock-in-(fault-(deadlock|cancel)|caught-(error|deadlock-and-write)(-joined)?|last-step-commit|requests)"
LOCK_FAULTS_OF_MAIN_ROWS = r"lock-in-fault-deadlock-nested-with-key"
# Each of these starts a process.
SLOW_CELLS = r"kill-|cut-|ended-(in-the|without)|dead-(after|in)|period|transfer-|install-beside|upgrade-"
# On PostgreSQL, these cells reach no further code of a client.
LEFT_TO_MARIADB = r"mistakes: charset|progress: (dead|frozen-in)"


def quick_name(language, library, server):
    return f"{language}/{library}/{server.replace('mysql', 'mariadb')}"


def is_quick_row(language, library, server):
    return quick_name(language, library, server) in MAIN_ROWS + SIDE_ROWS


def is_quick_cell(bench, table, name):
    if table == "lock faults":
        is_main = quick_name(bench.language, bench.library, bench.database.dialect) in MAIN_ROWS
        return re.fullmatch(LOCK_FAULTS, name) or is_main and re.fullmatch(LOCK_FAULTS_OF_MAIN_ROWS, name)
    if quick_name(bench.language, bench.library, bench.database.dialect) in SIDE_ROWS:
        return re.match(SIDE_CELLS, f"{table}: {name}")
    if name.startswith("lock-in-"):
        return re.fullmatch(LOCK_CELLS, name)
    if bench.database.dialect == "postgresql" and re.match(LEFT_TO_MARIADB, f"{table}: {name}"):
        return False
    return not re.match(SLOW_CELLS, name)
