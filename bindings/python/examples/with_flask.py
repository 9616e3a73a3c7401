# SPDX-License-Identifier: MIT
"""A view of Flask that charges each order once, under a store's lock.

It needs Holdfast's schema, and the table account(id, balance) in PostgreSQL or MySQL.
Set $DATABASE_URL to that database's URL, and $HOLDFAST_STORE to the URL of a store's server.
"""

import os

from flask import Flask, g, request
from flask_sqlalchemy import SQLAlchemy

import holdfast

holdfast.setup_sqlalchemy()
app = Flask(__name__)
app.config["SQLALCHEMY_DATABASE_URI"] = os.environ["DATABASE_URL"]
db = SQLAlchemy(app)


class Account(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    balance = db.Column(db.Integer)


@app.before_request
def login() -> None:
    if request.view_args:
        g.account = db.get_or_404(Account, request.view_args["pk"])


@app.post("/accounts/<int:pk>/orders")
@holdfast.once_in(
    db.session,
    lambda pk: f"order:{pk}:{request.headers['Idempotency-Key']}",
    request=lambda: request.json,
    lock=lambda pk: holdfast.lock(f"account:{pk}"),
    within=10,
)
def order(pk: int) -> dict[str, int]:
    g.account.balance -= request.json["cents"]
    return {"balance": g.account.balance}
