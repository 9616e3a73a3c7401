# SPDX-License-Identifier: MIT
"""`holdfast doctor --production` counts only the standbys for which the server waits."""

import subprocess
from urllib.parse import urlsplit

from support import HOLDFAST, eventually, run
from test_setups import findings, site, sql, topics  # noqa: F401


def wait_for(url, names, states):
    sql(url, f"ALTER SYSTEM SET synchronous_standby_names = '{names}'; SELECT pg_reload_conf()")
    query = "SELECT string_agg(sync_state, ' ' ORDER BY application_name) FROM pg_stat_replication"
    eventually(lambda: sql(url, query) == states and sql(url, "SHOW synchronous_standby_names") == names)


def verdict(url):
    """The same for a store and for the guards. Without --production, doctor commits nothing, so it cannot hang."""
    table = run(HOLDFAST, "doctor", "--store", url).stdout
    (of_store,) = (line for line in table.splitlines() if line.split()[1:2] == ["replication"])
    (of_guards,) = (each for each in findings(None, url) if each["topic"] == "failover")
    assert of_store.split()[0] == {"fine": "fine", "danger": "note"}[of_guards["severity"]]
    return f"{of_guards['severity']}: {of_guards['text']}"


def test_postgresql(site):  # noqa: F811
    url = site.postgresql_pair(False)
    sql(url, "CREATE USER plain; GRANT ALL ON ALL TABLES IN SCHEMA public TO plain")
    archive = site.enter_context(subprocess.Popen(["pg_receivewal", "--synchronous", "-d", url, "-D", site.folder()]))
    site.callback(archive.kill)
    for names, states, expected in [
        ("other", "async async", "danger: too few"),
        ("ANY 2 (walreceiver, other)", "async quorum", "danger: too few"),
        ("pg_receivewal, walreceiver", "sync potential", "danger: a commit may wait only for 'pg_receivewal'"),
        ("ANY 1 (*)", "quorum quorum", "danger: a commit may wait only for 'pg_receivewal'"),
        ("walreceiver, *", "potential sync", "danger: a commit may wait only for 'pg_receivewal'"),
        ('other,"WalReceiver"', "async sync", "fine: synchronous with 'walreceiver';"),
        ("FIRST 2 (pg_receivewal, walreceiver)", "sync sync", "fine: synchronous with 'walreceiver';"),
    ]:
        wait_for(url, names, states)
        for role in "app@", "plain@":
            assert verdict(url.replace("app@", role)).startswith(expected), (names, role)


def test_mysql(site):  # noqa: F811
    url = site.mysql_pair(True)
    assert verdict(url).startswith("fine")
    assert "asynchronous" not in topics(findings(None, url), "note")
    log, position = sql(url, "SHOW MASTER STATUS").split()[:2]
    sql(site.start("mysql", "--server-id=3"),
        f"CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {urlsplit(url).port}, MASTER_USER = 'app',"
        f" MASTER_LOG_FILE = '{log}', MASTER_LOG_POS = {position}; START REPLICA")
    eventually(lambda: "asynchronous" in topics(findings(None, url), "note"))
    sql(site.replica, "STOP REPLICA")
    eventually(lambda: verdict(url).startswith("danger: semi-synchronous, but too few replicas confirm"))
