"""Compares the issues of a test run with the exceptions that are listed for a release."""
import json
import re
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True, order=True)
class Issue:
    """A failure in a test, which is named by its module, suites and function."""

    test: str
    location: str
    message: str


@dataclass(frozen=True)
class Allowance:
    """An exception: `test`, which is a function or a suite, may record issues whose messages match `pattern`."""

    test: str
    pattern: str

    def applies_to(self, test: str) -> bool:
        return test == self.test or test.startswith((f"{self.test}/", f"{self.test}("))

    def allows(self, issue: Issue) -> bool:
        return self.applies_to(issue.test) and re.search(self.pattern, issue.message) is not None


@dataclass
class Results:
    """What a run recorded."""

    started: set[str] = field(default_factory=set)
    issues: set[Issue] = field(default_factory=set)
    has_ended: bool = False


def read(events: Path) -> Results:
    """Reads the event stream of Swift Testing."""
    results = Results()
    functions: set[str] = set()
    for line in events.read_text().splitlines():
        record = json.loads(line)
        payload = record["payload"]
        identifier = payload.get("testID", "")
        # The identifier of a function ends with its source location.
        test = identifier.rpartition("/")[0] if identifier in functions else identifier
        if record["kind"] == "test":
            if payload["kind"] == "function":
                functions.add(payload["id"])
        elif payload["kind"] == "testStarted" and identifier in functions:
            results.started.add(test)
        elif payload["kind"] == "issueRecorded" and not payload["issue"]["isKnown"]:
            source = payload["issue"].get("sourceLocation")
            location = f"{source['fileID'].rpartition('/')[2]}:{source['line']}" if source else "unknown"
            results.issues.add(Issue(test, location, " ".join(message["text"] for message in payload["messages"])))
        elif payload["kind"] == "runEnded":
            results.has_ended = True
    return results


def problems(results: Results, exceptions: list[Allowance], is_filtered: bool) -> list[str]:
    """Returns the reasons why the run fails. A filtered run checks only the exceptions of the tests that it ran."""
    found = [
        f"FAILED {issue.test} at {issue.location}: {issue.message}"
        for issue in sorted(results.issues)
        if not any(exception.allows(issue) for exception in exceptions)
    ]
    if not results.has_ended:
        return [*found, "the test process exited before the end of the run"]
    if not results.started:
        return [*found, "no test ran"]
    return found + [
        f"STALE exception: {exception.test} recorded no issue that matches {exception.pattern}"
        for exception in exceptions
        if not any(map(exception.allows, results.issues))
        and (not is_filtered or any(map(exception.applies_to, results.started)))
    ]
