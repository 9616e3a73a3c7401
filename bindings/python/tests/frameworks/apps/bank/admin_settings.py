# SPDX-License-Identifier: MIT
from bank.settings import *  # noqa: F403
from bank.settings import INSTALLED_APPS

APPS = ["admin", "auth", "contenttypes", "messages", "sessions"]
INSTALLED_APPS = [*INSTALLED_APPS, *(f"django.contrib.{app}" for app in APPS)]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
ROOT_URLCONF = "bank.cases"
