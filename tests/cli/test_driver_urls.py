# SPDX-License-Identifier: MIT
"""The URLs that applications in Go, Node and Java have for their drivers reach the locks of $HF_STORE."""

import os
from urllib.parse import urlsplit

import pytest
from conftest import until

STORE = urlsplit(os.environ["HF_STORE"])
PARTS = {"url": STORE.geturl(), "user": STORE.username, "host": STORE.hostname, "port": STORE.port, "path": STORE.path}
GO_MYSQL = "{user}@tcp({host}:{port}){path}"

ACCEPTED = {
    "postgresql": [
        "{url}?pool_max_conn_lifetime=1h&pool_min_conns=2&default_query_exec_mode=exec&statement_cache_capacity=0",
        "{url}?binary_parameters=yes&sslinline=false&statement_timeout=1&load_balance_hosts=random",
        "postgres://{user}@{host}:{port}?database=postgres",
        "host={host} user={user} password='s3cret \\' x' dbname=postgres port={port} TimeZone=Asia/Shanghai",
        "{url}?uselibpqcompat=true&query_timeout=5&idleTimeoutMillis=1&max=10&prepare=false&max_lifetime=60",
        "{url}?schema=public&connection_limit=5&max_connection_lifetime=60&socket_timeout=5",
        "jdbc:{url}?stringtype=unspecified&autosave=always&reWriteBatchedInserts=true&loadBalanceHosts=true"
        "&targetServerType=preferPrimary&readOnly=false&defaultRowFetchSize=100&preferQueryMode=simple",
    ],
    "mysql": [
        GO_MYSQL + "?charset=utf8mb4&parseTime=True&loc=Europe%2FBerlin&multiStatements=true&interpolateParams=true",
        GO_MYSQL + "?allowNativePasswords=true&checkConnLiveness=false&maxAllowedPacket=0&sql_mode='ANSI'&tls=false",
        "mysql://" + GO_MYSQL + "?x-migrations-table=versions",
        "{url}?multipleStatements=true&supportBigNumbers=true&waitForConnections=true&queueLimit=0&dateStrings=true",
        "jdbc:{url}?allowMultiQueries=true&createDatabaseIfNotExist=true&connectionTimeZone=UTC&tinyInt1isBit=false"
        "&prepStmtCacheSize=250&sessionVariables=sql_mode=''&nullCatalogMeansCurrent=true",
    ],
    "redis": [
        "{url}?max_retries=2&min_idle_conns=2&conn_max_idle_time=1m&pool_fifo=true&read_only=true&route_randomly=true",
        "{url}?enableAutoPipelining=true&noDelay=true&autoResendUnfulfilledCommands=false&keepAlive=30000",
    ],
}
REFUSED = {
    "postgresql": {
        "{url}?database=other": "contradict",
        "{url}?sslinline=true": "name their files",
        "{url}?krbspn=postgres/db": "krbsrvname=",
        "{url}?role=other": "knows no option",
        "jdbc:{url}?socketFactory=com.example.Tunnel": "how the server is reached",
        "jdbc:{url}?readOnly=true": "only reads",
    },
    "mysql": {
        GO_MYSQL + "?tls=custom": '"no" or "yes"',
        GO_MYSQL + "?tls=true&allowFallbackToPlaintext=true": "whether TLS is needed",
        GO_MYSQL + "?allowNativePasswords=false": "cannot be turned off",
        GO_MYSQL + "?serverPubKey=mine": "names a key",
        "{user}:s3cret@tcp({host}:{port}){path}": "Access denied",
        "jdbc:{url}?enabledTLSProtocols=TLSv1.3": "restricts TLS",
    },
    "redis": {"{url}?addr={host}:{port}": "redis-cluster://", "{url}?verifyPeer=FULL": "requires TLS"},
}


@pytest.mark.parametrize("url", ACCEPTED[STORE.scheme])
def test_the_url_has_the_same_locks_and_the_job_gets_no_password(box, url):
    env = box.env | {"HOLDFAST_STORE": url.format(**PARTS)}
    box.hold(box.name, script="printenv HOLDFAST_STORE >inherited; sleep 60", env=env)
    assert box.code("run", "-n", box.name, "true") == 75
    assert "s3cret" not in until(lambda: box.read("inherited"), "the job has written its variable")


@pytest.mark.parametrize("url", REFUSED[STORE.scheme])
def test_an_option_for_the_address_or_for_security_is_not_ignored(box, url):
    refused = box.run("run", "--store", url.format(**PARTS), box.name, "true")
    assert refused.code in (64, 69) and REFUSED[STORE.scheme][url] in refused.err.decode()
    assert b"s3cret" not in refused.err
