# SPDX-License-Identifier: MIT
"""Reads orders and amounts from a CSV file as spreadsheets save it. A doubtful value raises ValueError."""

import csv
import re
from pathlib import Path

TOTALS = {"total", "totals", "subtotal", "grandtotal", "sum", "summe", "gesamt"}
# What a spreadsheet makes of an id that it takes for a number, and what it or an export writes for a missing one.
NOT_AN_ID = r"[\d.,]+e\+\d+|\d+([., ']\d+)+|\d+[.,]|['=+].*|#\D*|#DIV/0!|n/?a|nan|null|none|-+|\?+"


def read_requests(path: str) -> list[tuple[str, int]]:
    data = Path(path).read_bytes()
    utf16 = "utf-16-be" if data[:1] in b"\xfe\0" else "utf-16-le"
    text = data.decode(utf16 if b"\0" in data[:4] or data[:1] in b"\xfe\xff" else "utf-8", "replace")
    lines = [line + "\n" for line in re.split(r"\r\n?|\n", text)]
    for number, line in enumerate(lines, 1):
        for separator in ",;\t|":
            if {"order", "amountcents"} <= set(map(_word, line.split(separator))):
                return _requests(path, lines, number, separator)
    raise ValueError(f'{path}:1: no line names the columns "order" and "amount_cents"; add them, and save as CSV')


def _word(cell: str) -> str:
    return re.sub(r"[\W_]", "", cell.lower())


def _requests(path: str, lines: list[str], first: int, separator: str) -> list[tuple[str, int]]:
    rows = csv.reader(lines[first - 1 :], delimiter=separator, skipinitialspace=True, strict=True)
    number, requests = first, []
    try:
        header = [_word(cell) for cell in next(rows)]
        if header.count("order") != 1 or header.count("amountcents") != 1:
            raise ValueError('"order" and "amount_cents" must each name one column')
        while (number := first + rows.line_num) <= len(lines):
            requests += _request(header, [cell.strip() for cell in next(rows)])
    except (ValueError, csv.Error) as error:
        raise ValueError(f"{path}:{number}: {error}" + "; check the quotes" * isinstance(error, csv.Error)) from None
    return requests


def _request(header: list[str], cells: list[str]) -> list[tuple[str, int]]:
    row = dict(zip(header, cells))
    order, cents = row.get("order", ""), row.get("amountcents", "")
    if not any(cells) or {_word(order), _word(next(filter(None, cells)))} & TOTALS:
        return []
    if any(cells[len(header) :]):
        raise ValueError("more values than columns; put quotes around a value that holds the separator")
    if not re.fullmatch(r"[ -~]+", order) or re.fullmatch(NOT_AN_ID, order, re.IGNORECASE):
        raise ValueError(f"order is {order!r}; fill it in, and format the column as text")
    if not (whole := re.fullmatch(r"0*([1-9]\d{0,17})([.,]00?)?", cents)):
        raise ValueError(f"amount_cents is {cents!r}; write whole cents above 0, in digits only")
    return [(order, int(whole[1]))]
