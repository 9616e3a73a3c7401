# SPDX-License-Identifier: MIT
import os
from urllib.parse import urlsplit

url = urlsplit(os.environ["DATABASE_URL"])
ALLOWED_HOSTS = ["127.0.0.1"]
INSTALLED_APPS = ["bank", "holdfast.django"]
ROOT_URLCONF = "bank.urls"
SECRET_KEY = "test"
DATABASES = {
    "default": {
        "ATOMIC_REQUESTS": bool(os.environ.get("ATOMIC_REQUESTS")),
        "ENGINE": f"django.db.backends.{url.scheme}",
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "PASSWORD": url.password or "",
        "NAME": url.path[1:],
    }
}
