"""Extracts statements from the manual, and replays the functions of "Locks in a service"."""

import re
from pathlib import Path

from servers import Connection

CATALOGUE = Path(__file__).resolve().parents[3] / "Sources/ZooKeeperLocks/ZooKeeperLocks.docc"


class StaleToken(Exception):
    pass


class UnknownProduct(Exception):
    pass


def find(page: str, pattern: str) -> str:
    """Returns the first group of the pattern's first match on the page."""
    match = re.search(pattern, (CATALOGUE / f"{page}.md").read_text(), re.DOTALL | re.MULTILINE)
    if not match:
        raise LookupError(f"{page}.md has no match for {pattern}")
    return match[1]


def block(heading: str) -> str:
    """Returns the code below a heading of "Fencing"."""
    return find("Fencing", rf"^## {heading}$.*?^```\w+\n(.*?)^```")


def call(function: str, db: Connection, select_suffix: str = "", **values: object) -> None:
    """Runs the statements and guards of a Swift function in order. A line that it cannot interpret is an error."""
    result = None
    for line in map(str.strip, find("LocksInAService", rf"func {function}\(.*?\n(.*?)^}}").splitlines()):
        if literal := re.search(r'"(.*)"', line):
            statement = re.sub(r"\\\((?:order\.)?(\w+)\)", r":\1", literal[1])
            result = db.run(f"{statement} {select_suffix}" if statement.startswith("SELECT") else statement, **values)
            continue
        match line:
            case "try await database.write { db in" | "}":
                pass
            case "try fence(order.sku, token.rawValue, db)":
                call("fence", db, select_suffix, **values)
            case "guard try sale.fetchOne(db) == nil else { return }":
                if result is not None:
                    return
            case "guard let stored = try query.fetchOne(db) else { throw UnknownProduct() }":
                if result is None:
                    raise UnknownProduct
            case "guard stored == token else { throw StaleToken() }":
                if result != values["token"]:
                    raise StaleToken
            case _:
                raise LookupError(f"add this line of `{function}` to {__file__}: {line}")
