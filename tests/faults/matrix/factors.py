# SPDX-License-Identifier: MIT
"""What the matrix crosses: the factors, their values, and the values that do not go together.

A value has a label and a text, which is words of the command line or options of the URL. The first value of a factor is
its default. Names in braces are filled in for each cell.
"""

import time
from dataclasses import dataclass

LAST_YEAR = str(time.gmtime().tm_year - 1)
REDIS = ("redis", "redis-sentinel", "redis-cluster", "redlock")
DATABASES = ("mysql", "postgresql")
WITH_LOGIN = (*REDIS, "zookeeper", "etcd", *DATABASES)
SERVERS = (*WITH_LOGIN, "kubernetes")
STORES = ("sqlite", *SERVERS)

COMMANDS = ("run", "once", "lock")
JOBS = ("run", "once")


@dataclass(frozen=True)
class Factor:
    name: str
    values: dict[str, str]
    stores: tuple[str, ...] = STORES
    commands: tuple[str, ...] = COMMANDS

    @property
    def default(self) -> str:
        return next(iter(self.values))


def labels(*names: str) -> dict[str, str]:
    return dict.fromkeys(names, "")


def switch(text: str) -> dict[str, str]:
    return {"no": "", "yes": text}


def but(*left_out: str) -> tuple[str, ...]:
    return tuple(store for store in STORES if store not in left_out)


# These decide how a cell runs, and how long.
FRAME = (
    Factor("command", labels(*COMMANDS)),
    Factor("story", labels("healthy", "outage", "dead-holder", "dead-waiter", "break")),
    Factor("delay", labels("0", "40", "150")),  # milliseconds each way
    Factor("lease", labels("30", "0.1", "1", "3", "6", "10", "60")),  # seconds
    Factor("term", {"renewed": "{renewed}", "fixed": "--lease={lease}", "max-hold": "{renewed} --max-hold={limit}"}),
)

FLAGS = (
    Factor("wait", {"forever": "", "nonblock": "--nonblock", "bounded": "--wait=10m"}),
    Factor("queue", switch("--queue=1")),
    Factor("supersede", {"no": "", "yes": "--supersede", "sequence": "--supersede --sequence=7"}),
    Factor("fair", switch("--fair"), but("redlock")),
    Factor("code", switch("--conflict-exit-code=9")),
    Factor("talk", {"normal": "", "quiet": "--quiet", "verbose": "--verbose"}),
    Factor("note", switch("--note=matrix")),
    Factor("url-in", {"variable": "", "flag": "--store={url}"}),
    Factor("require-shared", switch("--require-shared"), SERVERS),
    Factor("timeout-flag", switch("--server-timeout=5s")),
    Factor(
        "kind",
        {"mutex": "", "reader": "--shared", "writer": "--exclusive", "permits": "--permits=3 --weight=2"},
        commands=("run", "lock"),
    ),
    Factor("script", switch("--command={script}"), commands=JOBS),
    Factor("on-loss", {"term": ""} | {how: f"--on-loss={how}" for how in ("kill", "stop", "ignore")}, commands=JOBS),
    Factor("on-end", switch("--on-end={on_end}"), commands=JOBS),
    Factor("grace", switch("--grace={grace}"), commands=JOBS),
    Factor("metrics", switch("--metrics-dir={folder}"), commands=JOBS),
    Factor("reload", {"no": "", "yes": "--reload-signal=HUP", "master": "--reload-master=HUP"}, commands=JOBS),
    Factor("forking", switch("--forking"), commands=JOBS),
    Factor("kill-leftovers", switch("--kill-leftovers"), commands=JOBS),
    Factor("probe", switch("--probe-file={probe}"), commands=("run",)),
    Factor("revocable", {"no": "", "yes": "--revocable", "heed": "--heed"}, ("zookeeper",), JOBS),
    Factor("at-least", switch("--at-least={at_least}"), commands=("run",)),
    Factor("standby", switch("--standby"), commands=("run",)),
    Factor(
        "every",
        {
            "no": "",
            "day": "--every=day",
            "shifted": "--every=day --zone={zone} --offset=18h",
            "named": f"--every=year --period={LAST_YEAR}",
        },
        but("redlock"),
        ("once",),
    ),
    Factor("force", switch("--force"), but("redlock"), ("once",)),
    Factor("after", switch("--after={input}"), but("redlock"), ("once",)),
    Factor("keep", switch("--keep=20m"), but("redlock"), ("once",)),
    Factor("tries", switch("--tries=3"), but("redlock"), ("once",)),
    Factor("result", switch("--result"), but("redlock"), ("once",)),
    Factor(
        "request",
        {"no": "", "file": "--request-file={request}", "text": "--request-text=order"},
        but("redlock"),
        ("once",),
    ),
    Factor("print-fence", switch("--fence"), but("zookeeper"), ("lock",)),
)

# The certificate {local} is for 127.0.0.1 and localhost, and {elsewhere} for elsewhere.example.
FENCES = {"clock": "", "redisson": "fence=redisson", "kept": "fence-keep=1h"}
TLS = {
    "no": "",
    "yes": "tls=yes&ca={local}",
    "client": "tls=yes&ca={local}&cert={local}&key={local}",
    "unverified": "tls=yes&tls-verify=none",
}
OTHER_NAME = {
    "name": "tls=yes&ca={elsewhere}&tls-name=elsewhere.example",
    "chain": "tls=yes&ca={elsewhere}&tls-verify=ca",
}

URL_OPTIONS = (
    Factor("epoch", switch("epoch=1")),
    Factor("timeout-option", switch("server-timeout=5s")),
    Factor("mode", {"private": "", "shared": "mode=0660", "group": "mode=0660&group={group}"}, ("sqlite",)),
    Factor("address", labels("one", "three"), ("zookeeper", "etcd", "postgresql")),
    Factor("address", labels("one", "socket"), ("redis",)),
    Factor("address", {"one": "", "socket": "socket={socket}"}, ("mysql",)),
    Factor("address", {"list": "", "server": "server={server}"}, ("redlock",)),
    Factor(
        "login",
        {
            "no": "",
            "inline": "",
            "options": "user=matrix&password=secret",
            "file": "user=matrix&password-file={secret}",
        },
        WITH_LOGIN,
    ),
    Factor("tls", TLS | OTHER_NAME, (*REDIS, "zookeeper", "etcd")),
    Factor("tls", TLS | {"chain": "tls=yes&ca={local}&tls-verify=ca"}, ("mysql",)),
    Factor("tls", TLS | {"chain": "tls=yes&ca={local}&tls-verify=ca", "off": "sslmode=disable"}, ("postgresql",)),
    Factor("news", {"yes": "", "no": "news=no"}, (*REDIS, *DATABASES)),
    Factor("layout", {"redisson": "", "plain": "layout=plain"}, REDIS),
    Factor("prefix", switch("prefix=app:"), REDIS),
    Factor("fence", FENCES, REDIS[:3]),
    Factor("fence", {"no": "", "majority": "fence=majority", "kept": "fence=majority&fence-keep=1h"}, ("redlock",)),
    Factor("accept-unsafe", switch("accept-unsafe=yes"), REDIS),
    Factor("fair-wait", switch("fair-wait=10s"), REDIS[:3]),
    Factor("client-name", switch("client-name=matrix"), REDIS),
    Factor("db", switch("db=2"), ("redis", "redis-sentinel", "redlock")),
    Factor("replicas", switch("replicas=1&replicas-timeout=2s"), ("redis-sentinel", "redis-cluster")),
    Factor(
        "sentinel-login",
        {
            "no": "",
            "options": "sentinel-user=matrix&sentinel-password=secret",
            "file": "sentinel-user=matrix&sentinel-password-file={secret}",
        },
        ("redis-sentinel",),
    ),
    Factor(
        "sentinel-tls",
        {
            "same": "",
            "no": "sentinel-tls=no",
            "name": "sentinel-tls=yes&sentinel-ca={elsewhere}&sentinel-tls-name=elsewhere.example"
            "&sentinel-cert={local}&sentinel-key={local}",
            "unverified": "sentinel-tls=yes&sentinel-tls-verify=none",
        },
        ("redis-sentinel",),
    ),
    Factor("votes", {"durable": "durable=yes", "aged": "max-lease=65s"}, ("redlock",)),
    Factor("session", switch("session=12s"), ("zookeeper", "etcd")),
    Factor("session-bytes", switch("session-bytes=100000"), ("zookeeper",)),
    Factor("layout", {"curator": "", "kazoo": "layout=kazoo"}, ("zookeeper",)),
    Factor("observe", switch("observe=-other-"), ("zookeeper",)),
    Factor("polite", switch("revoke=heed&break=polite"), ("zookeeper",), JOBS),
    Factor("create", {"yes": "", "no": "create=no"}, DATABASES),
    Factor("connect-timeout", switch("connect-timeout=5s"), DATABASES),
    Factor("connections", {"4": "", "1": "connections=1"}, DATABASES),
    Factor("schema", switch("schema=locks"), ("postgresql",)),
    Factor(
        "login",
        {
            "token": "tls=yes&ca={cluster}/certificates/ca.pem&token-file={cluster}/token",
            "certificate": "ca={cluster}/certificates/ca.pem&tls-name=localhost"
            "&cert={cluster}/certificates/client.pem&key={cluster}/certificates/client.key",
            "unverified": "tls-verify=none&token-file={cluster}/token",
            "kubeconfig": "kubeconfig={account}/config&context=matrix",
            "pod": "service-account={account}",
        },
        ("kubernetes",),
    ),
    Factor("skew", switch("skew=2s"), ("kubernetes",)),
)

# Two settings in a row are never in one cell. A setting may list several labels.
APART = (
    ("store:redlock", "command:once"),
    ("store:redlock", "kind:permits"),
    ("store:redlock", "supersede:sequence"),
    ("store:zookeeper", "command:lock"),
    ("store:sqlite", "delay:40,150"),
    ("command:lock", "term:fixed,max-hold"),  # a token has one term, and the cell renews it
    ("story:break", "term:fixed,max-hold"),
    ("story:break", "on-loss:stop,ignore"),
    ("story:break", "standby:yes"),
    ("standby:yes", "on-loss:stop,ignore"),
    ("layout:plain", "kind:reader,writer,permits"),
    ("layout:plain", "fair:yes"),
    ("revocable:yes,heed", "kind:reader,writer,permits"),
    ("supersede:yes,sequence", "queue:yes"),
    ("supersede:yes,sequence", "wait:nonblock"),
    ("supersede:yes,sequence", "standby:yes"),
    ("supersede:yes,sequence", "at-least:yes"),
    ("supersede:yes,sequence", "tries:yes"),
    ("supersede:yes,sequence", "request:file,text"),
    ("force:yes", "supersede:yes,sequence"),
    ("force:yes", "queue:yes"),
    ("supersede:yes,sequence", "fair:yes"),  # the stories need two waiters for these two
    ("supersede:yes,sequence", "story:dead-waiter"),
    ("polite:yes", "kind:reader,writer,permits"),
    ("address:socket", "tls:yes,client,unverified,name,chain"),
    ("votes:aged", "at-least:yes"),  # it may exceed max-lease=
    ("sentinel-tls:same", "tls:name"),  # the Sentinels do not inherit tls-name=
    ("sentinel-tls:unverified", "tls:name,chain"),  # the Sentinels would inherit the CA of another certificate
)


@dataclass(frozen=True)
class Misuse:
    """A command that must be refused with this code, or with 0 must run and warn."""

    words: str
    code: int
    stores: tuple[str, ...] = STORES
    option: str = ""


MISUSES = {
    "two-terms": Misuse("run --lease=30 --watchdog=30", 64),
    "short-lease": Misuse("run --lease=99ms", 64),
    "long-grace": Misuse("run --watchdog=30 --grace=11", 64),
    "two-kinds": Misuse("run --shared --permits=2", 64),
    "heavy": Misuse("run --permits=2 --weight=3", 64),
    "standby-stop": Misuse("run --standby --on-loss=stop", 64),
    "supersede-queue": Misuse("run --supersede --queue=1", 64),
    "sequence-alone": Misuse("run --sequence=7", 64),
    "sequence-redlock": Misuse("run --supersede --sequence=7", 69, ("redlock",)),
    "no-keep": Misuse("once", 64),
    "zone-alone": Misuse("once --zone=UTC", 64),
    "idle-grace": Misuse("run --on-loss=kill --grace=1", 0),
    "at-least-above-max-hold": Misuse("run --max-hold=20 --at-least=21", 0),
    "revocable": Misuse("run --revocable", 64, but("zookeeper")),
    "revocable-reader": Misuse("run --revocable --shared", 0, ("zookeeper",)),
    "unknown-option": Misuse("run", 64, option="colour=red"),
    "other-epoch": Misuse("run", 64, option="epoch=900"),
    "plain-reader": Misuse("run --shared", 69, REDIS, "layout=plain"),
    "plain-permits": Misuse("run --permits=2", 69, REDIS, "layout=plain"),
    "plain-fair": Misuse("run --fair", 69, REDIS, "layout=plain"),
    "no-replica": Misuse("run --nonblock", 69, ("redis",), "replicas=1"),
    "cluster-db": Misuse("run", 64, ("redis-cluster",), "db=2"),
    "no-marks": Misuse("once --keep=1h", 69, ("redlock",)),
    "no-permits": Misuse("run --permits=2", 69, ("redlock",)),
    "no-order": Misuse("run --fair", 69, ("redlock",)),
    "no-tokens": Misuse("lock --lease=30", 69, ("zookeeper",)),
    "tls-name": Misuse("run", 64, DATABASES, "tls-name=localhost"),
}


def factors_of(store: str, among: tuple[Factor, ...] = FRAME + FLAGS + URL_OPTIONS) -> dict[str, Factor]:
    return {factor.name: factor for factor in among if store in factor.stores}
