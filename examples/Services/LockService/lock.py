"""A client of lock-service that needs only the standard library.

    with Lock("backup") as token:
        ...

The block runs while the lock is held, and `token` is its fencing token. If the
lock is lost, the block is interrupted and the `with` statement raises `LockLost`.
"""

from __future__ import annotations

import contextlib
import ctypes
import http.client
import io
import json
import logging
import math
import os
import signal
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from types import FrameType, TracebackType
from typing import Any

__all__ = ["Lock", "LockLost"]

_log = logging.getLogger(__name__)

# What a request raises if it gets an error status, no response or a broken response.
_REQUEST_ERRORS = (OSError, http.client.HTTPException, ValueError)
# The statuses that mean that a claim has ended.
_ENDED = (404, 410)
# How many seconds a waiter keeps retrying while the service restarts.
_RESTART_TIMEOUT = 60.0
# How many seconds an instance has to respond, if there is a timeout or another one.
_RESPONSE_TIMEOUT = 3.0


class LockLost(KeyboardInterrupt):
    """The lock was lost, and another client may hold it.

    This is a KeyboardInterrupt so that `except Exception` inside the block cannot
    swallow the interruption. What `check()` and the `with` statement raise is also
    an Exception.
    """


class LockLostError(LockLost, Exception):
    """The `LockLost` that `check()` and the `with` statement raise."""


class Lock:
    """A distributed lock. One object serves one `with` statement at a time.

    `service` is the URL of an instance, or several. `timeout` is how many seconds
    the statement waits for the lock before it raises `TimeoutError`.
    `bearer_token` authenticates the client to a service that runs with `--tokens`.
    With `interrupt=False`, a loss does not interrupt the block, which must then
    watch `lost` or call `check()`.
    """

    def __init__(
        self,
        name: str,
        service: str | Sequence[str] = "http://127.0.0.1:8090",
        *,
        timeout: float | None = None,
        bearer_token: str | None = None,
        interrupt: bool = True,
    ) -> None:
        self.name = name
        quoted = urllib.parse.quote(str(name), safe="")
        urls = [service] if isinstance(service, str) else service
        if not urls:
            raise ValueError(f"lock {name!r} needs the URL of at least one instance")
        if timeout is not None and not timeout >= 0:
            raise ValueError(f"the timeout must not be negative, but is {timeout}")
        self._endpoints = [f"{u.rstrip('/')}/v1/locks/{quoted}/claims" for u in urls]
        self.claims = self._endpoints[0]
        self._timeout = math.inf if timeout is None else timeout
        #: Set when the lock is lost, and cleared when it is requested again.
        self.lost = threading.Event()
        self.path = self.secret = ""
        self._bearer_token = bearer_token
        self._interrupt = interrupt
        self._in_use = threading.Lock()
        self._hold: _Hold | None = None

    def check(self) -> None:
        """Raise `LockLost` unless the lock is held. This does not use the network."""
        if self._hold is None:
            raise RuntimeError(
                f"lock {self.name!r} is not held: call check() inside its with block"
            )
        self._hold.check()

    def ask(
        self,
        method: str,
        path: str = "",
        body: bytes | None = None,
        timeout: float = 60,
        until: float = math.inf,
    ) -> dict[str, Any]:
        """Send a request about the lock's claims, and return the JSON response.

        If an instance cannot serve it, the others are tried, each for `timeout`.
        After the monotonic time `until`, each one gets only half a second.
        """

        def send(endpoint: str) -> dict[str, Any]:
            limit = min(timeout, max(0.5, until - time.monotonic()))
            return self._send(endpoint, method, path, body, limit)

        *first, last = [self.claims] + [e for e in self._endpoints if e != self.claims]
        for endpoint in first:
            try:
                return send(endpoint)
            except _REQUEST_ERRORS as error:
                status = getattr(error, "code", 500)
                # An instance that is shutting down rejects new claims with 410.
                if status < 500 and (method != "POST" or status != 410):
                    raise
        return send(last)

    def _send(
        self, endpoint: str, method: str, path: str, body: bytes | None, timeout: float
    ) -> dict[str, Any]:
        request = urllib.request.Request(endpoint + path, body, method=method)
        if path.startswith("/"):
            request.add_unredirected_header("Claim-Secret", self.secret)
        else:
            request.add_header("Content-Type", "application/json")
        if self._bearer_token is not None:
            request.add_unredirected_header(
                "Authorization", f"Bearer {self._bearer_token}"
            )
        try:
            with urllib.request.urlopen(request, timeout=timeout) as response:
                fields = dict(json.loads(response.read() or "{}"))
            self.claims = endpoint
            return fields
        except urllib.error.HTTPError as error:
            # The service's message explains the status and what to do about it.
            with error:
                text, message = error.read(), error.reason
            with contextlib.suppress(ValueError, KeyError, TypeError):
                message = json.loads(text)["error"]["message"]
            raise urllib.error.HTTPError(
                request.full_url, error.code, message, error.headers, io.BytesIO(text)
            ) from None

    def __enter__(self) -> int:
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError(
                f"this Lock object for {self.name!r} is already in use: "
                "create one for each thread, and do not nest it"
            )
        self.lost.clear()
        self.path = ""
        try:
            token, asked, certain_for = self._acquire()
            self._hold = _Hold(self, asked, certain_for)
            self._hold.start(_Interrupter() if self._interrupt else None)
        except BaseException:
            self._release()
            raise
        return token

    def __exit__(
        self,
        kind: type[BaseException] | None = None,
        error: BaseException | None = None,
        traceback: TracebackType | None = None,
    ) -> None:
        hold = self._hold
        if hold is None:
            return
        try:
            hold.finish()
        except LockLost:
            # The interruption arrived just as the block ended.
            hold.finish()
        finally:
            self._release()
        # Ctrl-C and sys.exit() keep their meaning. Any other error may be a
        # consequence of the loss, such as the failure of a killed child process.
        replaceable = error is None or isinstance(error, (Exception, LockLost))
        if hold.loss is not None and replaceable:
            raise hold.error() from error

    def _acquire(self) -> tuple[int, float, float]:
        """Wait for the lock. Return its token, a time, and `certainFor` from then."""
        give_up_at: float | None = None
        deadline = time.monotonic() + self._timeout
        is_patient = len(self._endpoints) == 1 and deadline == math.inf
        limit = 60 if is_patient else _RESPONSE_TIMEOUT
        until = deadline + _RESPONSE_TIMEOUT
        # With a wait, an instance ends the claim if this client has moved on.
        query = "" if is_patient else "?wait=0.2"
        # A claim outlasts a short poll at a silent instance, but not a long one.
        longest_poll = 20 if len(self._endpoints) == 1 else 4
        while True:
            asked = time.monotonic()
            wait = round(min(longest_poll, max(0, deadline - asked)), 3)
            try:
                if self.path:
                    poll = f"{self.path}?wait={wait}"
                    claim = self.ask("GET", poll, timeout=wait + limit, until=until)
                else:
                    claim = self.ask("POST", query, b"{}", limit, until)
                    self.path, self.secret = "/" + claim["claim"], claim["secret"]
            except _REQUEST_ERRORS as error:
                status = getattr(error, "code", None)
                if status == 410 or (status == 404 and self.path):
                    # The instance shut down or died, so the claim must be made again.
                    self.path = ""
                elif status is not None and status < 500:
                    raise
                elif status is not None and self.path:
                    # The claim may still be in the queue.
                    give_up_at = None
                elif give_up_at is None:
                    raise
                if give_up_at is None:
                    give_up_at = time.monotonic() + _RESTART_TIMEOUT
                if time.monotonic() >= give_up_at:
                    raise
                time.sleep(min(1, self._time_left(deadline, error)))
                continue
            now = time.monotonic()
            if claim["state"] != "held" or give_up_at is None:
                give_up_at = now + _RESTART_TIMEOUT
            if claim["state"] != "held":
                self._time_left(deadline, claim.get("ahead") and "the lock is busy")
                continue
            # The promise counts from the request, so a long poll uses most of it up.
            if now - asked < claim["certainFor"] / 2:
                return claim["token"], asked, claim["certainFor"]
            if now >= min(give_up_at, until):
                raise TimeoutError(
                    f"lock {self.name!r} was granted, but each response took more than "
                    "half of the promised time: check the network and the service"
                )
            time.sleep(0.01)

    def _time_left(self, deadline: float, cause: object) -> float:
        """Return the seconds until `deadline`, or raise `TimeoutError` after it."""
        left = deadline - time.monotonic()
        if left > 0:
            return left
        raise TimeoutError(
            f"lock {self.name!r} was not granted within {self._timeout} s: "
            f"{cause or 'the service is waiting for ZooKeeper'}"
        )

    def _release(self) -> None:
        try:
            if self.path:
                is_hurried = self._hold is None and self._timeout < math.inf
                self.ask("DELETE", self.path, timeout=1 if is_hurried else 5)
        except _REQUEST_ERRORS as error:
            if not self.lost.is_set() and getattr(error, "code", None) not in _ENDED:
                _log.warning(
                    "could not release lock %r (%s); its claim will expire",
                    self.name,
                    error,
                )
        finally:
            self._hold = None
            self._in_use.release()


class _Hold:
    """One grant of a lock: renews it, and detects its loss."""

    def __init__(self, lock: Lock, asked: float, certain_for: float) -> None:
        #: Why the lock was lost.
        self.loss: str | None = None
        self._lock = lock
        self._path = lock.path
        # The block is stopped this long before the promised time ends.
        self._margin = min(1.0, certain_for / 4)
        self._deadline = asked + certain_for - self._margin
        self._last_failure = "the service did not respond"
        self._finished = False
        # The block's thread locks this directly, because an interruption inside the
        # Python code of Condition.__enter__ would leave it locked.
        self._mutex = threading.RLock()
        self._changed = threading.Condition(self._mutex)
        self._interrupter: _Interrupter | None = None

    def start(self, interrupter: _Interrupter | None) -> None:
        self._interrupter = interrupter
        # Two threads, because a request can block for longer than its timeout.
        for target in self._renew, self._watch:
            threading.Thread(target=target, daemon=True).start()

    def check(self) -> None:
        with self._mutex:
            self._check_deadline()
        if self.loss is not None:
            raise self.error()

    def error(self) -> LockLostError:
        return LockLostError(
            f"lock {self._lock.name!r} was lost ({self.loss}); "
            "acquire it again before you continue the work"
        )

    def finish(self) -> None:
        """Stop renewing. The block's thread is not interrupted after this."""
        with self._mutex:
            try:
                self._check_deadline()
            finally:
                self._finished = True
                self._changed.notify_all()
                if self._interrupter is not None:
                    self._interrupter.withdraw()

    def _is_over(self) -> bool:
        return self._finished or self.loss is not None

    def _remaining(self) -> float:
        return self._deadline - time.monotonic()

    def _check_deadline(self) -> None:
        if self._remaining() <= 0:
            self._lose(f"not renewed in time: {self._last_failure}")

    def _lose(self, reason: str) -> None:
        if not self._is_over():
            self.loss = reason
            self._lock.lost.set()
            self._changed.notify_all()

    def _renew(self) -> None:
        while True:
            with self._changed:
                pause = max(0.05, self._remaining() / 3)
                if self._changed.wait_for(self._is_over, pause):
                    return
            asked = time.monotonic()
            try:
                # Leave time for a second instance, in case the first one is silent.
                attempts = min(2, len(self._lock._endpoints))
                timeout = max(0.1, self._remaining() / attempts)
                claim = self._lock.ask("GET", self._path, timeout=timeout)
                deadline = asked + claim["certainFor"] - self._margin
            except (*_REQUEST_ERRORS, KeyError, TypeError) as error:
                with self._changed:
                    self._last_failure = str(error)
                    if getattr(error, "code", None) in _ENDED:
                        self._lose(str(error))
                continue
            with self._changed:
                self._deadline = max(self._deadline, deadline)
                if claim.get("shuttingDown"):
                    self._last_failure = "the service instance is shutting down"

    def _watch(self) -> None:
        with self._changed:
            while not self._changed.wait_for(self._is_over, self._remaining()):
                self._check_deadline()
            # A block that watches `lost` gets a moment to end by itself.
            grace = min(0.1, self._margin / 2)
            if self._changed.wait_for(lambda: self._finished, grace):
                return
            if self._interrupter is not None:
                self._interrupter.interrupt()


class _Interrupter:
    """Raises `LockLost` in the thread that created this object.

    Python raises the exception when the thread next runs Python code. A blocking
    call must therefore return first: the child process that the thread waits for is
    killed, and a signal wakes the main thread from any other call.
    """

    def __init__(self) -> None:
        self._thread = threading.current_thread()
        self._id = threading.get_ident()
        self._interrupted = False
        self._can_signal = (
            hasattr(signal, "pthread_kill") and self._thread is threading.main_thread()
        )
        # Not SIGINT, which a background job ignores and applications often handle.
        # SIGURG is rarely used, and harmless if the handler is replaced later.
        if self._can_signal and not callable(signal.getsignal(signal.SIGURG)):
            signal.signal(signal.SIGURG, lambda _number, _frame: None)

    def interrupt(self) -> None:
        # The ID of a thread that has ended may belong to another one by now.
        if not self._thread.is_alive():
            return
        self._interrupted = True
        children = _awaited_children(sys._current_frames().get(self._id))
        self._set_exception(ctypes.py_object(LockLost))
        for child in children:
            _kill(child)
        if self._can_signal:
            signal.pthread_kill(self._id, signal.SIGURG)

    def withdraw(self) -> None:
        """Cancel the exception if it has not been raised yet."""
        if self._interrupted:
            self._set_exception(None)

    def _set_exception(self, exception: object) -> None:
        thread = ctypes.c_ulong(self._id)
        ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, exception)


def _awaited_children(frame: FrameType | None) -> set[subprocess.Popen[Any]]:
    """Return the processes that calls of `subprocess` on this stack are waiting for."""
    children = set()
    while frame is not None:
        if frame.f_globals is vars(subprocess):
            values = list(frame.f_locals.values())
            children |= {v for v in values if isinstance(v, subprocess.Popen)}
        frame = frame.f_back
    return children


def _kill(child: subprocess.Popen[Any]) -> None:
    """Kill a child process and, on Linux, its descendants."""
    # The process may not have started yet, and after it is reaped its ID is reused.
    if getattr(child, "pid", None) is None or child.returncode is not None:
        return
    if sys.platform == "linux":
        _kill_tree(child.pid)
    else:
        child.kill()


def _kill_tree(root: int) -> None:
    # A stopped process cannot start another child while its children are listed.
    stopped: set[int] = set()
    generation = {root}
    while generation:
        _send(signal.SIGSTOP, generation)
        stopped |= generation
        generation = _children_of(stopped) - stopped
    _send(signal.SIGKILL, stopped)


def _send(number: int, processes: set[int]) -> None:
    for process in processes:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(process, number)


def _children_of(parents: set[int]) -> set[int]:
    children = set()
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            # The parent's ID is the second field after the name in parentheses.
            fields = (entry / "stat").read_bytes().rpartition(b")")[2].split()
            if int(fields[1]) in parents:
                children.add(int(entry.name))
    return children
