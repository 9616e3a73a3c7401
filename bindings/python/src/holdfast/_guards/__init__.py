# SPDX-License-Identifier: MIT
"""Guards on the application's own resources. The library has the SQL and Lua.

Each part imports only from the parts below it, and tests/test_imports.py checks that against this list. Only
adapters.py may import the folder of an ORM.

    schema.py      installs and prunes the guards of a database
    rules.py       the rules of protected tables
    resources.py   guarded files and Redis
    transactions/  the steps of transaction(), join(), lock_in() and once_in(); start at steps.py
    take_over.py   ends the transaction of a silent holder
    adapters.py    finds the adapter for an application's connection
    django/        the adapter for Django, with its checks of saves, replicas and caches
    sqlalchemy/    the adapter for SQLAlchemy, with the reload of a session's objects
    frameworks/    what those two share
    drivers/       the adapters' interface, and the adapters for bare drivers, with one file for each dialect
    state/         what Holdfast remembers about an open transaction, such as the permission for protected tables
    sql/           the library's statements, and the values that go into them
    support/       helpers that know no database
    doubt.py       tells a commit in doubt from one that has failed
    refusals.py    turns a server's errors into this package's exceptions
    error_table.py the servers' codes, which are generated
"""
