# SPDX-License-Identifier: MIT
"""`holdfast metrics` on a server that is unsafe, restricted, silent or down."""
import json
import os
import pty
import signal

from monitoring import add_foreign_locks, scrape


def test_findings_are_those_of_doctor(redis):
    redis.server.command("CONFIG", "SET", "maxmemory", "1gb")
    redis.server.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    redis.use(redis.server.url("?accept-unsafe=yes"))
    samples, findings = scrape(redis), json.loads(redis.run("doctor", "--json").out)["findings"]
    topics = samples.by("topic", "store_finding_severity")
    assert set(topics) == {finding["topic"] for finding in findings} - {"origin"} and topics["eviction"] == 2
    assert samples.by("severity", "store_findings")["danger"] >= 1


def test_labels_are_bounded_and_unknown_ages_are_left_out(redis):
    add_foreign_locks(redis.server, 300)
    samples = scrape(redis, "--depth", "2")
    held = samples.by("prefix", "store_held")
    assert len(held) == 21 and held["(other)"] == 280
    assert samples.by("prefix", "store_oldest_holder_age_seconds") == {}


def test_a_failed_list_is_not_an_empty_one(redis):
    redis.server.command("ACL", "SETUSER", "default", "-scan")
    samples = scrape(redis, code=69)
    assert (samples["store_up"], samples["store_scrape_success"]) == (1, 0)
    assert not samples.by("prefix", "store_held") and samples.by("severity", "store_findings")


def test_down_keeps_the_label_and_hides_the_password(redis):
    redis.server.command("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
    redis.use(redis.server.url(user="app:secret@"))
    label = redis.server.url(user="app@")
    assert scrape(redis).by("store", "store_up") == {label: 1}
    redis.server.process.send_signal(signal.SIGSTOP)
    assert scrape(redis, "--timeout", "0.2", code=69).by("store", "store_up") == {label: 0}
    redis.server.stop()
    assert scrape(redis, code=69).by("store", "store_up") == {label: 0}


def test_a_listing_tells_a_person_where_the_other_waiters_are(redis):
    redis.hold("name")
    for command in ["ls"], ["show", "name"]:
        screen, terminal = pty.openpty()
        assert redis.wait(redis.start(*command, stdout=terminal, stderr=terminal)) == 0
        os.close(terminal)
        with open(screen, "rb") as lines:
            assert any(b"holdfast_client_waiting" in line for line in lines)
        piped = redis.run(*command)
        assert b"holdfast_client_waiting" not in piped.out and not piped.err
