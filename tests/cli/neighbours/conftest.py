# SPDX-License-Identifier: MIT
"""On the private machine, the recipes run as they are: locks.example is this host."""

import contextlib
import shutil

import pytest
from job import Job, until


@pytest.fixture(scope="session", autouse=True)
def host_name():
    with open("/etc/hosts", "a") as hosts:
        hosts.write("127.0.0.1 locks.example\n")


@pytest.fixture
def job():
    with contextlib.closing(Job("redis://locks.example")) as job:
        job.write("messages", "")
        yield job
        print(job.messages())
    shutil.rmtree("/etc/holdfast", ignore_errors=True)


@pytest.fixture
def start_redis(job):
    def start():
        job.start("redis-server", "--bind", "127.0.0.1", "--save", "", "--logfile", "redis.log")
        until(lambda: job.run("holdfast", "ls").returncode == 0, "Redis answers")

    return start


@pytest.fixture
def redis(start_redis):
    start_redis()
