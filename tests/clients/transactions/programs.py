# SPDX-License-Identifier: MIT
"""Generated programs that are right on MySQL without any lock. Each runs in a crowd, behind an unrelated lock.

A program first locks the rows of some concerts, with FOR UPDATE or an UPDATE. It may then make a sale, or settle the
sales, which rests on gap locks. Only then does it count each concert's tickets with a plain read, and number its own
ticket by that count. So a snapshot that begins too early repeats a number, and a lower isolation level loses a sale.
"""
import os
import random
import uuid
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from progress import WAIT
from transaction_lock import CROWD, lock, lock_in_sql
from trial import Wrong

CONCERTS, ROUNDS = 3, 3
SEED = int(os.environ.get("HF_SEED", "1"))
# The workers that know the word earlier=, by language and library.
WITH_EARLIER_OBJECTS = {
    ("node", "mikroorm"),
    ("python", "sqlalchemy"),
}
PAUSE = "DO SLEEP(0.003)"
TABLES = (
    "CREATE TABLE concert (id INT PRIMARY KEY, visits INT)",
    "CREATE TABLE ticket (id INT AUTO_INCREMENT PRIMARY KEY, concert INT, number INT)",
    "CREATE TABLE sale (id INT AUTO_INCREMENT PRIMARY KEY, is_paid BOOLEAN)",
    "CREATE TABLE payout (id INT AUTO_INCREMENT PRIMARY KEY, sales INT)",
    "INSERT INTO concert VALUES " + ", ".join(f"({number}, 0)" for number in range(CONCERTS)),
)
ROW_LOCKS = (
    "SELECT COUNT(*) INTO @locked FROM concert WHERE id BETWEEN {0} AND {1} FOR UPDATE",
    "UPDATE concert SET visits = visits + 1 WHERE id BETWEEN {0} AND {1}",
)
COUNTS = (
    "SELECT COUNT(*) INTO @number FROM ticket WHERE concert = {}",
    "SELECT COALESCE(MAX(number) + 1, 0) INTO @number FROM ticket WHERE concert = {}",
)
SALE = ["INSERT INTO sale (is_paid) VALUES (FALSE)"]
SETTLEMENT = [
    "SELECT COUNT(*) INTO @sales FROM sale WHERE NOT is_paid FOR UPDATE",
    PAUSE,
    "UPDATE sale SET is_paid = TRUE WHERE NOT is_paid",
    "INSERT INTO payout (sales) VALUES (@sales)",
]


def program(chance):
    """Returns the statements, and the number of tickets that they sell."""
    first = chance.randrange(CONCERTS)
    concerts = range(first, chance.randrange(first, CONCERTS) + 1)
    ranges = chance.choice([[(first, concerts[-1])], [(each, each) for each in concerts]])
    statements = [chance.choice(ROW_LOCKS).format(*each) for each in ranges]
    statements += [PAUSE, *chance.choice([[], SALE, SALE, SETTLEMENT])]
    for concert in concerts:
        statements += [chance.choice(COUNTS).format(concert),
                       f"INSERT INTO ticket (concert, number) VALUES ({concert}, @number)"]
    return statements, len(concerts)


def locks_of(trial, chance, _pair):
    """Returns the command and its first words for each kind of lock. A name may be new, free or busy."""
    def names(kind, count):
        return [f"{trial.name}:{kind}:{each}" for each in chance.sample(["a", "b", "c", uuid.uuid4().hex], count)]

    def in_store(count):
        return [f"name={name}" for name in names("store", count)]

    def key():
        return [f"key={uuid.uuid4().hex}"]

    kinds = [("unguarded", []), ("unguarded", [f"sql={lock_in_sql(trial.database, *names('row', 1), 60000)}"])]
    kinds += [("unguarded", [lock(*names("row", count))]) for count in (1, 2)]
    for form in ["transact"] + ["joined"] * (trial.bench.language != "c"):
        kinds += [(form, words) for words in (in_store(1), in_store(2), key(), in_store(1) + key())]
    return kinds


def locks_after_a_load(trial, _chance, pair):
    """The same, after the ORM has loaded an object. Only the two callers of a pair share a name, each for one call."""
    def names(kind, count):
        return [f"{trial.name}:{pair}:{kind}:{count}:{each}" for each in range(count)]

    kinds = [("unguarded", [lock(*names("row", count))]) for count in (1, 2)]
    for form in "transact", "joined":
        stores = [[f"name={name}" for name in names(form, count)] for count in (1, 2)]
        kinds += [(form, words) for words in (*stores, [f"key={uuid.uuid4().hex}"])]
    return [(command, [f"earlier={trial.accounts[0]}", *words]) for command, words in kinds]


def sell(trial, number, locks):
    """Returns how many tickets this worker has sold."""
    chance, worker, sold = random.Random(f"{SEED}:{number}"), trial.bench.worker(number), 0
    for turn in range(ROUNDS):
        pair = f"{turn}:{number // 2 if turn else number}"  # in the first round, each caller is alone
        for command, words in locks(trial, chance, pair):
            statements, tickets = program(chance)
            worker(WAIT, *words, *(f"sql={each}" for each in statements), command=command).require_ok()
            sold += tickets
    return sold


def stay_right(trial, locks=locks_of):
    database = trial.database
    database("DROP TABLE IF EXISTS concert, ticket, sale, payout", *TABLES)
    for number in range(CROWD):
        trial.bench.worker(number).await_ready()
    with ThreadPoolExecutor(CROWD) as pool:
        sold = sum(pool.map(lambda number: sell(trial, number, locks), range(CROWD)))
    [(tickets, numbers)] = database("SELECT COUNT(*), COUNT(DISTINCT concert, number) FROM ticket")
    [(marked, paid)] = database("SELECT COUNT(*), (SELECT COALESCE(SUM(sales), 0) FROM payout) FROM sale WHERE is_paid")
    if (tickets, numbers, marked) != (sold, sold, paid):
        raise Wrong(f"with HF_SEED={SEED}, {sold} tickets were sold, and the {tickets} stored ones have {numbers} "
                    f"numbers; {marked} sales are marked as paid, and {paid} were paid")


def cells_of(bench):
    """Django chooses READ COMMITTED, at which the programs are wrong, and Druid's filter refuses their pause."""
    if bench.database.dialect == "mysql" and bench.library not in ("django", "druid"):
        yield "correct-programs", "unguarded", stay_right
        if (bench.language, bench.library) in WITH_EARLIER_OBJECTS:
            yield "correct-programs-with-objects", "unguarded", partial(stay_right, locks=locks_after_a_load)
