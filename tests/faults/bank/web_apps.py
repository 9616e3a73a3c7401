# SPDX-License-Identifier: MIT
"""The applications of web.py. Each has one view, whose login query loads the account before the lock."""

import logging
import socket
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit

import django
import uvicorn
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.db import connection, models
from django.http import HttpRequest, HttpResponse
from django.urls import path
from fastapi import FastAPI, Response
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

import holdfast
from proxy import async_engine

LEASE = 1
CONFIRMED, REFUSED = 200, 409
urlpatterns: list[object] = []


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    token: Mapped[str]
    balance: Mapped[int]


async def fastapi_join(session: AsyncSession, lock: holdfast.Lock, account: Account) -> None:
    await lock.join_async(session, refresh=[account])
    account.balance += 1
    await session.commit()


async def fastapi_transaction(session: AsyncSession, lock: holdfast.Lock, account: Account) -> None:
    await session.commit()
    async with lock.transaction(session, refresh=[account]):
        account.balance += 1


async def fastapi_control(session: AsyncSession, lock: holdfast.Lock, account: Account) -> None:
    with suppress(holdfast.LockLost):  # it comes after the commit
        async with lock:
            await session.refresh(account)
            account.balance += 1
            await session.commit()


def django_join(lock: holdfast.Lock, account: Any) -> None:
    lock.join(connection, refresh=[account])
    account.balance += 1
    account.save()


def django_control(lock: holdfast.Lock, account: Any) -> None:
    def release() -> None:
        with suppress(holdfast.LockLost):
            lock.release()

    lock.acquire()
    connection.on_commit(release)
    account.refresh_from_db()
    account.balance += 1
    account.save()


FORMS = {
    "FastAPI, join": fastapi_join,
    "FastAPI, transaction": fastapi_transaction,
    "FastAPI, control": fastapi_control,
    "Django, join": django_join,
    "Django, control": django_control,
}


def fastapi_app(deposit: Any, url: str, store: holdfast.Store) -> Any:
    holdfast.setup_sqlalchemy()
    level = {} if deposit is fastapi_transaction else {"isolation_level": "READ COMMITTED"}
    engine = async_engine(url, "aiomysql" if url.startswith("mysql") else "asyncpg", **level)
    app = FastAPI()

    @app.post("/deposit")
    async def view(token: str) -> Response:
        async with AsyncSession(engine, expire_on_commit=False) as session:
            account = (await session.scalars(select(Account).where(Account.token == token))).one()
            try:
                await deposit(session, store.lock(f"account:{account.id}", lease=LEASE), account)
            except holdfast.Stale:
                return Response(status_code=REFUSED)
        return Response(status_code=CONFIRMED)

    return app


def configure_django(url: str) -> None:
    """READ COMMITTED is Django's default on both servers."""
    part = urlsplit(url)
    database = {
        "ENGINE": f"django.db.backends.{part.scheme}",
        "HOST": part.hostname,
        "PORT": part.port,
        "USER": part.username,
        "PASSWORD": part.password or "",
        "NAME": part.path[1:],
        "ATOMIC_REQUESTS": True,
        "OPTIONS": {"ssl_mode": "DISABLED"} if part.scheme == "mysql" else {},
    }
    settings.configure(
        DATABASES={"default": database},
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["127.0.0.1"],
        DEBUG_PROPAGATE_EXCEPTIONS=True,
    )
    django.setup()


def django_app(deposit: Any, url: str, store: holdfast.Store) -> Any:
    configure_django(url)

    class Customer(models.Model):
        token = models.TextField()
        balance = models.BigIntegerField()

        class Meta:
            app_label, db_table = "bank", "account"

    def view(request: HttpRequest) -> HttpResponse:
        account = Customer.objects.get(token=request.GET["token"])
        try:
            deposit(store.lock(f"account:{account.id}", lease=LEASE), account)
        except holdfast.Stale:
            return HttpResponse(status=REFUSED)
        return HttpResponse(status=CONFIRMED)

    urlpatterns.append(path("deposit", view))
    return get_asgi_application()


def serve(listener: socket.socket, form: str, url: str, store_url: str) -> None:
    logging.getLogger("holdfast").setLevel(logging.ERROR)  # each stop loses a lock
    make = django_app if form.startswith("Django") else fastapi_app
    with holdfast.Store(store_url, server_timeout=10) as store:
        config = uvicorn.Config(make(FORMS[form], url, store), log_level="warning", lifespan="off")
        uvicorn.Server(config).run([listener])
