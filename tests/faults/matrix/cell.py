# SPDX-License-Identifier: MIT
"""One cell of the matrix, and the times that the manual promises for it. All times are seconds."""

import math
from dataclasses import dataclass

from factors import MISUSES, REDIS, STORES, Factor, factors_of

WATCHDOG = 30.0  # the default
JOB_LEASES = 2.5
HAND_OVER_TRIPS = 12
RENEWAL_TRIPS = 10  # the round trips that a lease needs to be renewed reliably
OUTAGE_TRIPS = 20  # and to survive an outage
ETCD_OUTAGE_TRIPS = 33  # a renewal is two calls there, and after a silence it connects first
TOKEN_FACTOR = 3  # each command that renews a token opens the store first
TOKEN_LEASE = 0.5  # and it is a process, whose start takes up to 100 ms
SHARED_LEASE_TRIPS = 10  # more on Kubernetes, where a renewal races the other clients' writes
FURTHER_LOCK_TRIPS = 5  # more for each further lock, if the first one's time is limited
OUTAGE_LEASE = 3.0
WRITE_TIME = {"kubernetes": 0.01}  # which a round trip takes even without a delay


@dataclass
class Cell:
    """`chosen` has the label of each factor that is not at its default, and perhaps a "misuse"."""

    store: str
    chosen: dict[str, str]

    def __post_init__(self) -> None:
        self.factors = factors_of(self.store)

    @classmethod
    def parse(cls, text: str) -> "Cell":
        store, *settings = text.split() or [""]
        if store not in STORES:
            raise ValueError(f"a cell begins with a store, not with '{store}'")
        cell = cls(store, {})
        known = {name: list(factor.values) for name, factor in cell.factors.items()} | {"misuse": list(MISUSES)}
        for setting in settings:
            name, _, label = setting.partition("=")
            if label not in known.get(name, []):
                raise ValueError(f"{store} has no {setting}; choose from {', '.join(known.get(name, known))}")
            cell.chosen[name] = label
        return cell

    def __str__(self) -> str:
        return " ".join([self.store, *(f"{name}={label}" for name, label in self.chosen.items())])

    def __getitem__(self, name: str) -> str:
        """The label of a factor, or "no" if the store lacks it."""
        return self.chosen.get(name, self.factors[name].default if name in self.factors else "no")

    def has(self, name: str) -> bool:
        return self[name] != "no"

    def but(self, changes: dict[str, str]) -> "Cell":
        return Cell(self.store, self.chosen | changes)

    def without(self, *names: str) -> "Cell":
        return Cell(self.store, {name: label for name, label in self.chosen.items() if name not in names})

    def texts(self, among: tuple[Factor, ...]) -> list[str]:
        texts = (factor.values[self[name]] for name, factor in factors_of(self.store, among).items())
        return [text for text in texts if text]

    @property
    def is_token(self) -> bool:
        return self["command"] == "lock"

    @property
    def round_trip(self) -> float:
        return 2 * int(self["delay"]) / 1000

    @property
    def lease(self) -> float:
        return float(self["lease"])

    @property
    def limit(self) -> float:
        """How long the lock is held at most."""
        return {"renewed": math.inf, "fixed": self.lease, "max-hold": 1.5 * self.lease}[self["term"]]

    @property
    def grace(self) -> float:
        return self.lease / 4 if self.has("grace") else min(5, self.lease / 3)

    @property
    def at_least(self) -> float:
        if not self.has("at-least"):
            return 0
        outlasts_job = self["term"] == "renewed" and self["story"] == "healthy"
        return JOB_LEASES * self.lease + 8 if outlasts_job else self.lease / 2

    @property
    def watchdog(self) -> float:
        """The lease of a waiter, and what a session follows."""
        if self.is_token:
            return min(self.lease, WATCHDOG)
        return min(max(self.lease, 5), WATCHDOG) if self["term"] == "fixed" else self.lease

    @property
    def session(self) -> float | None:
        if self.has("session"):
            return 12
        return {"etcd": max(2, math.ceil(self.watchdog)), "zookeeper": max(4, self.watchdog * 4 / 3)}.get(self.store)

    @property
    def validity(self) -> float:
        """How long a holder may go on without hearing from the store."""
        if self.session is None or self.is_token:
            return self.lease
        return min(self.lease, self.session * 3 / 4 if self.store == "zookeeper" else self.session)

    @property
    def expiry_delay(self) -> float:
        """How much later than a lease's end the store may hand the lock on."""
        if self.store == "kubernetes":
            return 2 + (2 if self.has("skew") else 1)
        return {"etcd": 4 if self.is_token else 1, "zookeeper": 0.2}.get(self.store, 0)

    @property
    def further_locks(self) -> int:
        return self.has("queue") + 2 * self.has("supersede") + self.has("every") + 2 * (self["kind"] == "permits")

    @property
    def hand_over(self) -> float:
        """From the end of one job to the start of the next. Each further lock takes as long, and so does an open."""
        steps = 1 + self.further_locks + self.is_token
        poll = 1 if self.chosen.get("news") == "no" else 0
        return steps * HAND_OVER_TRIPS * self.round_trip + poll

    @property
    def dead_holder_blocks(self) -> float:
        if self.is_token:
            return self.lease + self.expiry_delay
        return self.grace if self.store == "sqlite" else (self.session or self.lease) + self.expiry_delay

    @property
    def dead_waiter_blocks(self) -> float:
        if self.store == "sqlite":
            return 0
        fair_wait = (10 if self.has("fair-wait") else 5) if self.store in REDIS and self.has("fair") else 0
        return max(self.session or self.watchdog, fair_wait) + self.expiry_delay

    def below_floor(self, round_trip: float) -> str:
        """Why the manual promises only safety with such a round trip, or "" if it promises everything."""
        outage = self["story"] == "outage"
        round_trip = max(round_trip, WRITE_TIME.get(self.store, 0))
        outage_trips = ETCD_OUTAGE_TRIPS if self.store == "etcd" else OUTAGE_TRIPS
        trips = (outage_trips if outage else RENEWAL_TRIPS) * (TOKEN_FACTOR if self.is_token else 1)
        trips += SHARED_LEASE_TRIPS * (self.store == "kubernetes")
        trips += FURTHER_LOCK_TRIPS * self.further_locks * (self["term"] != "renewed")
        if outage and self.validity < OUTAGE_LEASE:
            return f"an outage needs a lease of {OUTAGE_LEASE:g} s"
        if self.is_token and self.validity < TOKEN_LEASE:
            return f"a token needs a lease of {TOKEN_LEASE:g} s"
        if self.validity < trips * round_trip - 1e-9:
            return (
                f"the lease is {self.validity / round_trip:.1f} round trips of {round_trip * 1000:.0f} ms, not {trips}"
            )
        return ""

    @property
    def duration(self) -> float:
        """An estimate, so that long cells can start first."""
        if self.has("misuse"):
            return 0
        leases = {"healthy": JOB_LEASES, "outage": JOB_LEASES, "break": 0.5}.get(self["story"], 1)
        return min(leases * self.lease, self.limit)
