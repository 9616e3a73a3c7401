# SPDX-License-Identifier: MIT
"""The innermost program of a job. It logs while it lives, and works until it is told to stop or `finish` exists.

worker.py FOLDER [master [idle]] [reloads] [notifies]
"""

import os
import signal
import sys
import time

SHUTDOWN_TICKS = 12
os.chdir(sys.argv[1])
LOG = os.open("log", os.O_WRONLY | os.O_APPEND)
signals = []


def log(event):
    os.write(LOG, f"{event} {os.getpid()} {os.getppid()}\n".encode())


def notify(text):
    if "notifies" in sys.argv and os.environ.get("WATCHDOG_PID", str(os.getpid())) == str(os.getpid()):
        import socket

        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.sendto(text.encode(), os.environ["NOTIFY_SOCKET"])


def tick():
    log("tick")
    if not os.path.exists("hang"):
        notify("WATCHDOG=1")
    time.sleep(0.05)


def work(pause=tick):
    log("start")
    notify("READY=1")
    while not signals and not os.path.exists("finish"):
        pause()
    if signals:
        log("told")
        notify("STOPPING=1")
        for _ in range(SHUTDOWN_TICKS):
            tick()
    log("end")


def start_child():
    if child := os.fork():
        return child
    work((lambda: time.sleep(0.05)) if "idle" in sys.argv else tick)
    os._exit(0)


for number in signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM:
    signal.signal(number, lambda number, frame: signals.append(number))
children = [start_child(), start_child()] if "master" in sys.argv else []
if "reloads" in sys.argv:
    signal.signal(signal.SIGHUP, lambda number, frame: log("reload"))
work()
for child in children:
    os.waitpid(child, 0)
