# SPDX-License-Identifier: MIT
"""Periods get the right zone, although the agent runs where the zone files of Linux are hidden."""
import datetime
import itertools
import shutil
import subprocess
import time
import zoneinfo

import pytest

from agents import LINUX, WINDOWS, WINE, Agent, below_a_parent, windows_path

FILES = "/usr/share/zoneinfo"
HIDING = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'mount -t tmpfs none {FILES} && exec "$@"', "sh"]
DAYS = [datetime.date.today() + datetime.timedelta(days) for days in range(3, 363)]  # later ones are refused
SOON = DAYS[0]
DAY_S = 86400

zoneinfo.reset_tzpath([FILES])  # the agent has copies of these, and Python may have files of another version


@pytest.fixture(scope="module", autouse=True)
def can_hide():
    if subprocess.run([*HIDING, "true"]).returncode != 0:
        pytest.skip("this needs a mount namespace")
    subprocess.run([WINE, "--prefix"], check=True, stdout=subprocess.DEVNULL)  # its services stay outside


def ask(agent, day, **zone):
    return agent.ask("once", names=["job"], wait=0, every="1d", period=day.isoformat(), **zone)


def end_of(agent, day, **zone):
    """When a future day ends, to five minutes. Its mark is kept for one more day."""
    reply = ask(agent, day, **zone)
    assert reply["status"] == "HF_OK", reply
    agent.must("release", of=reply["id"])
    return 300 * round((time.time() + reply["keep"] / 1000 - DAY_S) / 300)


def expected(day, zone):
    return datetime.datetime.combine(day + datetime.timedelta(1), datetime.time(), zoneinfo.ZoneInfo(zone)).timestamp()


def test_the_files_are_hidden():
    with Agent([*HIDING, *LINUX]) as agent:
        assert "unknown time zone" in ask(agent.open("memory:"), SOON, zone="Europe/Berlin")["text"]


def test_each_named_zone_is_right():
    zones = sorted(zoneinfo.available_timezones() - {"localtime"})
    assert len(zones) > 400
    with Agent([*HIDING, *WINDOWS]) as agent:
        agent.open("memory:")
        for zone, day in itertools.product(zones, [SOON, DAYS[182]]):
            assert end_of(agent, day, zone=zone) == expected(day, zone), zone
    print(f"\n{len(zones)} zones are right on two days, half a year apart")


@pytest.mark.parametrize("zone, rule", [("Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"), ("Asia/Kolkata", "IST-5:30"),
                                        ("Australia/Sydney", "AEST-10AEDT,M10.1.0,M4.1.0/3"),
                                        ("America/New_York", "EST5EDT,M3.2.0,M11.1.0")])
def test_the_local_zone_is_that_of_the_system(zone, rule):
    """Wine takes the rule for the system's zone. The agent does not see the variable."""
    with Agent([*HIDING, *below_a_parent()], TZ=rule) as agent:
        agent.line()
        agent.open("memory:")
        for day in DAYS[::60]:
            assert end_of(agent, day) == expected(day, zone), day


def test_tz_names_the_local_zone():
    with Agent([*HIDING, *WINDOWS], TZ="Asia/Tokyo") as agent:
        assert end_of(agent.open("memory:"), SOON) == expected(SOON, "Asia/Tokyo")


def test_an_unknown_zone_is_refused():
    with Agent([*HIDING, *WINDOWS], TZ="W. Europe Standard Time") as agent:
        assert 'unknown time zone "W. Europe Standard Time" in $TZ' in ask(agent.open("memory:"), SOON)["text"]
        assert 'unknown time zone "Europe/Bonn"' in ask(agent, SOON, zone="Europe/Bonn")["text"]


def test_tzdir_replaces_the_built_in_zones(tmp_path):
    shutil.copy(f"{FILES}/Asia/Tokyo", tmp_path / "Newer")
    with Agent([*HIDING, *WINDOWS], TZDIR=windows_path(tmp_path)) as agent:
        assert end_of(agent.open("memory:"), SOON, zone="Newer") == expected(SOON, "Asia/Tokyo")
