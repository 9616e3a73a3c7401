# SPDX-License-Identifier: MIT
"""Lets BEGIN and COMMIT share the round trips of Holdfast's routines on psycopg.

Each statement is a message of its own. Pgpool-II would judge "BEGIN; SELECT ..." by its first word, and send the
block's reads to a standby. psycopg's own pipeline() would follow each pipeline with a further message.
"""

import sys
from collections.abc import Generator
from typing import Any

from ..doubt import raise_if_in_doubt
from ..refusals import refuse_early_end
from ..support.replacing import Around
from .database import Database, Row
from .driver import Driver
from .postgresql import Psycopg

Statement = tuple[str, Row]  # the parameters are numbers, ASCII text or None


def with_pipelines(database: Database) -> Database:
    """Use the result only for transactions whose first statement is Holdfast's. Until that, none is open."""
    if type(database) is Psycopg and not database.has_adopted and _takes_pipelines(database.connection):
        return _Pipelined(database.connection)
    return database


def _takes_pipelines(connection: Any) -> bool:
    """A program may have chosen ClientCursor for a proxy that knows only simple queries."""
    psycopg = sys.modules["psycopg"]
    is_simple = issubclass(connection.cursor_factory, psycopg.ClientCursor)
    return psycopg.Pipeline.is_supported() and not is_simple and not connection.pgconn.pipeline_status


class _Pipelined(Psycopg):
    """BEGIN travels with the first statement, and COMMIT with the last."""

    _must_begin = _has_committed = False

    def _transaction(self) -> Around:
        """The two fields are as in psycopg's own transaction(), so the block cannot call commit() or rollback()."""
        connection, before = self.connection, self.connection._autocommit
        connection._autocommit = True
        connection._num_transactions += 1
        try:
            yield from Driver._transaction(self)
        except sys.modules["psycopg"].Rollback:
            refuse_early_end()
        finally:
            connection._autocommit = before
            connection._num_transactions -= 1

    def _begin(self) -> None:
        self._must_begin = True

    def can_commit(self) -> bool:
        return self._has_committed or super().can_commit()

    def _commit(self) -> None:
        if self.connection._num_transactions != 1:
            refuse_early_end()
        if not self._has_committed:
            self._cursor().execute("COMMIT", prepare=False)

    def _rollback(self) -> None:
        if not self._has_no_transaction():
            self._cursor().execute("ROLLBACK", prepare=False)

    def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        if not self._must_begin:
            return super().execute(sql, parameters)
        self._must_begin = False
        return self._run((self.connection._get_tx_start_command().decode(), ()), (sql, parameters))

    def send(self, sql: str, parameters: Row) -> None:
        self.execute(sql, parameters)

    def execute_last(self, sql: str, parameters: Row) -> Row | None:
        """A block that has failed, has ended the transaction or has left a savepoint open must not commit."""
        if not self.can_commit() or self.connection._num_transactions != 1 or self.connection.pgconn.pipeline_status:
            return self.execute(sql, parameters)
        try:
            row = self._run((sql, parameters), ("COMMIT", ()))
        except BaseException as error:
            raise_if_in_doubt(error)
            raise
        self._has_committed = True
        return row

    def _run(self, *statements: Statement) -> Row | None:
        """Return the first row. The server skips the statements that follow an error."""
        connection = self.connection
        with connection.lock:
            try:
                results = connection.wait(_exchange(connection.pgconn, statements))
            finally:
                _leave_pipeline(connection)
        return _first_row(connection, results)


def _exchange(pgconn: Any, statements: tuple[Statement, ...]) -> Generator[Any, Any, list[Any]]:
    psycopg = sys.modules["psycopg"]
    pgconn.enter_pipeline_mode()
    for sql, parameters in statements:
        numbered = sql % tuple(f"${number + 1}" for number in range(len(parameters)))
        values = [None if value is None else str(value).encode() for value in parameters]
        pgconn.send_query_params(numbered.encode(), values)
    pgconn.pipeline_sync()
    yield from psycopg.generators.send(pgconn)
    results = []
    for _ in range(len(statements) + 1):  # the sync has a result too
        results += yield from psycopg.generators.fetch_many(pgconn)
        if results and pgconn.status == psycopg.pq.ConnStatus.BAD and results[-1].error_message:
            break  # the server has said why it ends the session
    return results


def _leave_pipeline(connection: Any) -> None:
    """After an interruption, results may be unread. Such a connection could not even roll back."""
    try:
        connection.pgconn.exit_pipeline_mode()
    except connection.OperationalError:
        connection.pgconn.finish()


def _first_row(connection: Any, results: list[Any]) -> Row | None:
    psycopg = sys.modules["psycopg"]
    for result in results:
        if result.status == psycopg.pq.ExecStatus.FATAL_ERROR:
            raise psycopg.errors.error_from_result(result, encoding=connection.info.encoding)
    transformer = psycopg.adapt.Transformer(connection)
    for result in results:
        if result.ntuples:
            transformer.set_pgresult(result)
            return tuple(transformer.load_row(0, tuple))
    return None
