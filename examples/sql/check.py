"""Judges a SQL answer for `hyperspace practice`. `python3 check.py FILE` creates the database instead."""

import json
import random
import re
import sqlite3
import sys

CANNOT_JUDGE = 125

# The shop's unwritten conventions. Only a task's reference query can use these views.
VIEWS = """
CREATE VIEW real_customers AS SELECT * FROM customers WHERE kind != 3;
CREATE VIEW catalog AS SELECT * FROM products WHERE flags & 4 = 0;
CREATE VIEW open_tickets AS SELECT * FROM tickets WHERE closed_on IS NULL AND queue != 9;
CREATE VIEW sales AS
  SELECT o.*, c.country, p.category, amount / IIF(channel = 'phone', 1.0, 100.0) AS euros,
         CAST(strftime('%Y', placed_on, '-1 month') AS INTEGER) AS fiscal_year
  FROM orders o JOIN real_customers c ON c.id = customer_id JOIN products p ON p.id = product_id WHERE state IN (2, 5);
"""

# A reviewer's comment on a wrong answer, by the words in the reference query.
COMMENTS = {
    "real_customers|sales": "Accounts of kind 3 belong to staff. They are not customers, and their orders are not sales.",
    "sales": "Only orders in state 2 or 5 are sales.",
    "euros": "Phone orders are stored in euros, and all others in cents.",
    "fiscal_year": "Fiscal year N starts on 1 February of year N.",
    "catalog": "Products with the flag value 4 have left the catalog.",
    "open_tickets": "Tickets in queue 9 are spam, and never count as open.",
}


def create(path):
    rng = random.Random(1)

    def pick(*values):
        return values[int(rng.random() * len(values))]

    def number(low, high):
        return low + int(rng.random() * (high - low + 1))

    def day():
        return f"{number(2023, 2025)}-{number(1, 12):02}-{number(1, 28):02}"

    def order():
        channel = pick("web", "app", "phone")
        return number(1, 200), number(1, 80), pick(1, 2, 2, 3, 4, 5), channel, number(5, 400) * (1 if channel == "phone" else 100), day()

    db = sqlite3.connect(path)
    for table, columns, count, row in [
        ("customers", "country, kind, joined_on", 200, lambda: (pick("DE", "FR", "NL", "ES"), pick(1, 1, 2, 3, 4), day())),
        ("products", "category, grams, flags", 80, lambda: (pick("tea", "coffee", "cups"), number(50, 900), number(0, 7))),
        ("orders", "customer_id, product_id, state, channel, amount, placed_on", 2000, order),
        ("tickets", "topic, queue, closed_on", 300, lambda: (pick("billing", "delivery", "returns"), pick(2, 6, 9, 11), pick(None, day()))),
    ]:
        db.executescript(f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} (id INTEGER PRIMARY KEY, {columns})")
        db.executemany(f"INSERT INTO {table} VALUES (NULL{', ?' * len(columns.split())})", [row() for _ in range(count)])
    db.commit()
    return db


def query(sql, views=""):
    db = create(":memory:")
    db.executescript(views)
    allowed = (sqlite3.SQLITE_SELECT, sqlite3.SQLITE_READ, sqlite3.SQLITE_FUNCTION)
    db.set_authorizer(lambda action, *_: sqlite3.SQLITE_OK if action in allowed else sqlite3.SQLITE_DENY)
    return [[round(value, 2) if isinstance(value, float) else value for value in row] for row in db.execute(sql).fetchmany(2)]


def judge(task):
    """Returns an exit code, or the feedback for a wrong answer."""
    try:
        expected = query(task["reference"], VIEWS)
    except (KeyError, TypeError, sqlite3.Error):
        return CANNOT_JUDGE
    try:
        actual = query((re.findall(r"```(?:sql)?(.*?)```", task["response"], re.S) or [task["response"]])[-1].strip())
    except sqlite3.Error as error:
        return f"The query failed: {error}"
    comments = [comment for words, comment in COMMENTS.items() if re.search(words, task["reference"])]
    return 0 if actual == expected else " ".join([f"The result {actual} is wrong.", *comments])


if len(sys.argv) > 1:
    create(sys.argv[1])
else:
    sys.exit(judge(json.load(sys.stdin)))
