# SPDX-License-Identifier: MIT
"""Cells for what only a transaction of Holdfast's own has."""
import functools
import itertools
import json
import re

from database import Database
from mistakes import CLOSING, COMMIT, OPENING
from trial import Wrong
from worker import Refused

OWN = b"|".join([OPENING, CLOSING, b"@holdfast_answer"])
SHARE_BEGIN_AND_COMMIT = {"postgresql": ("libpq", "pg", "dbapi"), "mysql": ("libmariadb-scripts",)}
READ_NO_ANSWER = ("sql", "dbapi", "mysql2")  # on MySQL, only their repeats do
BEGIN_IN_A_SCRIPT = rb"(BEGIN|START TRANSACTION)[^\0]*; SELECT holdfast_"
ROUND_TRIPS = {"postgresql": 2, "mysql": 3}


def on_holdfasts_connections(trips):
    """A pool may open further connections in the background."""
    links = {trip.link for trip in trips if re.search(OWN, trip)}
    return [bytes(trip) for trip in trips if trip.link in links]


def round_trips(trial):
    """Counts from Holdfast's first routine to its close, with an empty work and a warm connection."""
    worker = trial.bench.worker(0)
    for number in range(3):
        worker.proxy.round_trips.clear()
        worker(trial.lock, f"{trial.key}:{number}", "result=paid").require_ok()
    requests = on_holdfasts_connections(worker.proxy.round_trips)
    requests = list(itertools.takewhile(lambda request: b"holdfast_confirm" not in request, requests))
    if trial.database.dialect == "postgresql" and re.search(BEGIN_IN_A_SCRIPT, requests[0]):
        raise Wrong("after a query with both BEGIN and the guard, Pgpool-II sends the work's reads to a standby")
    if trial.bench.library in READ_NO_ANSWER and b"@holdfast_answer" in b"".join(requests):
        raise Refused("a new key has cost a request for the answer")
    if trial.bench.library in SHARE_BEGIN_AND_COMMIT[trial.database.dialect] and len(requests) != 2:
        raise Refused(f"the guard and the mark have cost a round trip: {[request[:60] for request in requests]}")
    own = [index for index, request in enumerate(requests) if re.search(OWN, request)]
    # An unknown library might drop an error, so Node also reads the answer of its close.
    checks_close = (trial.bench.library, trial.database.dialect) == ("send", "mysql")
    if own[-1] - own[0] + 1 > ROUND_TRIPS[trial.database.dialect] + checks_close:
        raise Refused(f"too many round trips: {[request[:60] for request in requests]}")


def period(trial, every="360d"):
    """The first caller dies between its commit and the store's mark. The next one completes that mark."""
    victim, words = trial.bench.new_worker(), [trial.key, f"every={every}", *trial.payment]
    victim.await_ready()
    trap = victim.proxy.set_trap(COMMIT, holds_reply=True, after=OPENING)
    victim.start(*words, "result=first")
    victim.await_state(trap.sprung.is_set)
    victim.kill()
    outcomes = [trial.bench.worker(0)(*words, "result=again").require_ok() for _ in range(2)]
    trial.judge_once(outcomes)
    listing = trial.bench.holdfast("jobs", "--json", trial.key.removeprefix("key=")).stdout
    if outcomes[0].text != "first" or [job["state"] for job in json.loads(listing)["jobs"]] != ["done"]:
        raise Wrong(f"the result is {outcomes[0].text}, and the store shows {listing}")


def prune(trial):
    worker = trial.bench.worker(0)
    worker(trial.key).require_ok()
    mine = f"name = '{trial.key.removeprefix('key=')}'"
    trial.database(f"UPDATE holdfast_done SET expires_at = '2001-01-01' WHERE {mine}")
    worker(command="prune").require_ok()
    if trial.database(f"SELECT 1 FROM holdfast_done WHERE {mine}"):
        raise Wrong("an expired mark is left")


def install_unchanged(trial):
    """A library may take a part of the schema for a parameter or an escape, and rewrite it without an error."""
    by_library, by_judge = Database(trial.database.url), Database(trial.database.url)
    trial.bench.new_worker(by_library)(command="install").require_ok()
    by_judge.install()
    if changed := {name for name, _ in by_library.routines() ^ by_judge.routines()}:
        raise Wrong(f"the library has changed these routines: {sorted(changed)}")


def install_beside_a_job(trial):
    """The job is on a new connection, because MySQL locks a procedure when a connection first calls it."""
    job = trial.bench.new_worker()
    job.start(trial.lock, trial.key, *trial.payment, "pause")
    job.await_pause()
    trial.bench.worker(0)(command="install").require_ok()
    job.resume()
    trial.judge_once([job.finish().require_ok()])


def install_after_a_drop(trial):
    worker = trial.bench.worker(0)
    trial.database("DROP TABLE holdfast_done")
    outcomes = [worker(command="install") for _ in range(2)]
    trial.database("CREATE TABLE holdfast_afresh (id int)")
    worker(command="install").require_ok()
    if not all(each.code == "HF_ETRANSACTION" and "holdfast_afresh (id int" in each.text for each in outcomes):
        raise Wrong(f"the marks were dropped, and the installations gave {outcomes}")
    worker(trial.key).require_ok()


FEATURES = {"round-trips": round_trips, "period": period, "prune": prune,
            "period-cron": functools.partial(period, every="0 0 2 29 2 ?"), "install-unchanged": install_unchanged,
            "install-beside-a-job": install_beside_a_job, "install-after-a-drop": install_after_a_drop}
