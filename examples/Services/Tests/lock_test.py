"""Tests of lock.py against a scripted service. Run: python3 lock_test.py"""

from __future__ import annotations

import concurrent.futures
import contextlib
import http.server
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import urllib.error
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "LockService"))

from lock import Lock, LockLost

# Work that is not stopped takes this long, and then fails its test.
FOREVER = 30
Reply = tuple[int, dict[str, object]]
GONE: Reply = (410, {"error": {"message": "the session expired"}})
WAITING: Reply = (200, {"claim": "a.b", "secret": "s", "state": "waiting"})


def held(certain_for: float = 2.0) -> Reply:
    claim = {"claim": "a.b", "secret": "s", "state": "held", "token": 7}
    return 200, {**claim, "certainFor": certain_for}


class Service(http.server.ThreadingHTTPServer):
    """Responds with the replies in `script` first, and then with `reply`."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.script: list[Reply] = []
        self.reply = held()
        self.requests: list[tuple[str, str, str | None]] = []
        self.responding = threading.Event()
        self.responding.set()

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore clients that have stopped waiting for a response."""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Service

    def respond(self) -> None:
        service = self.server
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        service.requests.append(
            (self.command, self.path, self.headers["Authorization"])
        )
        if self.command == "GET":
            service.responding.wait()
        status, body = service.script.pop(0) if service.script else service.reply
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    do_GET = do_POST = do_DELETE = respond

    def log_message(self, format: str, *args: object) -> None:
        """Keep the output of the tests clean."""


class LockTests(unittest.TestCase):
    def setUp(self) -> None:
        self.service = self.start_service()
        self.lock = Lock("backup", self.service.url)

    def start_service(self) -> Service:
        service = Service()
        threading.Thread(target=service.serve_forever, args=[0.01]).start()
        self.addCleanup(service.server_close)
        self.addCleanup(service.shutdown)
        self.addCleanup(service.responding.set)
        return service

    def refusing_url(self) -> str:
        unused = socket.socket()
        self.addCleanup(unused.close)
        unused.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{unused.getsockname()[1]}"

    def methods(self) -> list[str]:
        return [method for method, _, _ in self.service.requests]

    def assert_stopped(self, work: Callable[[], object]) -> None:
        start, finished = time.monotonic(), False
        with self.assertRaisesRegex(LockLost, "backup"), self.lock:
            work()
            finished = True
        self.assertFalse(finished)
        self.assertLess(time.monotonic() - start, FOREVER)
        self.assertTrue(self.lock.lost.is_set())

    def in_worker_thread(self, test: Callable[[], None]) -> None:
        # An interruption of the main thread would be raised by result().
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(test).result()

    def lose_and_sleep(self) -> None:
        self.service.reply = GONE
        time.sleep(FOREVER)

    def lose_and_compute(self) -> None:
        self.service.reply = GONE
        end = time.monotonic() + FOREVER
        while time.monotonic() < end:
            # A retry loop must not be able to swallow the interruption.
            with contextlib.suppress(Exception):
                time.sleep(0.01)

    def assert_subprocess_stopped(self) -> None:
        # The pipe reaches its end only after the shell and its child have exited.
        output, writer = os.pipe()
        self.addCleanup(os.close, output)

        def lose_when_started() -> None:
            os.read(output, 1)
            self.service.reply = GONE

        threading.Thread(target=lose_when_started, daemon=True).start()
        script = f"(printf .; sleep {FOREVER}; printf finished); true"
        self.assert_stopped(
            lambda: subprocess.run(script, shell=True, check=False, stdout=writer)
        )
        os.close(writer)
        self.assertEqual(os.read(output, 100), b"")

    def test_block_gets_the_token_and_releases_the_lock(self) -> None:
        self.service.reply = held(60)
        for _ in range(2):
            with self.lock as token:
                self.lock.check()
                self.assertEqual(token, 7)
        self.assertEqual(self.methods(), ["POST", "DELETE"] * 2)
        self.assertFalse(self.lock.lost.is_set())

    def test_loss_interrupts_a_blocking_call_in_the_main_thread(self) -> None:
        self.assert_stopped(self.lose_and_sleep)

    def test_loss_interrupts_a_background_job_that_ignores_sigint(self) -> None:
        previous = signal.signal(signal.SIGINT, signal.SIG_IGN)
        self.addCleanup(signal.signal, signal.SIGINT, previous)
        self.assert_stopped(self.lose_and_sleep)

    def test_loss_interrupts_the_worker_thread_that_holds_the_lock(self) -> None:
        self.in_worker_thread(lambda: self.assert_stopped(self.lose_and_compute))

    def test_loss_kills_subprocess_run_and_its_descendants(self) -> None:
        self.assert_subprocess_stopped()

    def test_loss_kills_subprocess_run_in_a_worker_thread(self) -> None:
        self.in_worker_thread(self.assert_subprocess_stopped)

    def test_loss_can_be_caught_as_keyboard_interrupt_or_exception(self) -> None:
        with self.assertRaises(KeyboardInterrupt) as caught, self.lock:
            self.lose_and_sleep()
        self.assertIsInstance(caught.exception, Exception)

    def test_silent_service_counts_as_a_loss(self) -> None:
        self.service.responding.clear()
        self.assert_stopped(lambda: time.sleep(FOREVER))

    def test_without_interruption_lost_check_and_exit_report_the_loss(self) -> None:
        lock, finished = Lock("backup", self.service.url, interrupt=False), False
        with self.assertRaises(LockLost), lock:
            self.service.reply = GONE
            self.assertTrue(lock.lost.wait(FOREVER))
            self.assertRaises(LockLost, lock.check)
            # Longer than the delay before an interruption.
            time.sleep(0.3)
            finished = True
        self.assertTrue(finished)

    def test_bearer_token_is_sent_with_every_request(self) -> None:
        self.service.script, self.service.reply = [WAITING], held(60)
        with Lock("a/b?c", self.service.url, bearer_token="sesame"):
            pass
        self.assertEqual(self.methods(), ["POST", "GET", "DELETE"])
        for _, path, authorization in self.service.requests:
            self.assertTrue(path.startswith("/v1/locks/a%2Fb%3Fc/claims"))
            self.assertEqual(authorization, "Bearer sesame")

    def test_waiter_claims_again_after_its_instance_shuts_down(self) -> None:
        self.service.script, self.service.reply = [WAITING, GONE], held(60)
        with self.lock:
            self.assertEqual(self.methods(), ["POST", "GET", "POST"])

    def test_failed_release_does_not_hide_the_error_of_the_block(self) -> None:
        self.service.script, self.service.reply = [held(60)], (502, {})
        with self.assertLogs("lock"), self.assertRaises(ZeroDivisionError), self.lock:
            raise ZeroDivisionError

    def test_rejected_claim_raises_the_message_of_the_service(self) -> None:
        self.service.reply = (400, {"error": {"message": "invalid lock name"}})
        with self.assertRaisesRegex(urllib.error.HTTPError, "invalid lock name"):
            self.lock.__enter__()

    def test_nested_use_of_one_object_is_an_error(self) -> None:
        self.service.reply = held(60)
        with self.lock:
            self.assertRaisesRegex(RuntimeError, "already in use", self.lock.__enter__)

    def test_timeout_releases_the_waiting_claim(self) -> None:
        self.service.reply = WAITING
        for timeout in 0, 0.2:
            lock = Lock("backup", self.service.url, timeout=timeout)
            self.assertRaisesRegex(TimeoutError, "backup", lock.__enter__)
            self.assertEqual(self.methods()[-1], "DELETE")
        for _, path, _ in self.service.requests:
            self.assertLessEqual(float(path.partition("wait=")[2] or 0), 0.2)

    def test_timeout_of_zero_takes_a_free_lock(self) -> None:
        self.service.reply = held(60)
        with Lock("backup", self.service.url, timeout=0) as token:
            self.assertEqual(token, 7)

    def test_timeout_ends_the_retries_after_a_shutdown(self) -> None:
        self.service.reply = GONE
        lock = Lock("backup", self.service.url, timeout=0.2)
        self.assertRaises(TimeoutError, lock.__enter__)

    def test_timeout_ends_the_wait_for_a_usable_promise(self) -> None:
        self.service.reply = held(0)
        lock, start = Lock("backup", self.service.url, timeout=0), time.monotonic()
        self.assertRaises(TimeoutError, lock.__enter__)
        self.assertLess(time.monotonic() - start, FOREVER)

    def test_invalid_arguments_are_rejected(self) -> None:
        self.assertRaises(ValueError, Lock, "backup", [])
        self.assertRaises(ValueError, Lock, "backup", timeout=-1)

    def test_claim_and_release_move_to_a_working_instance(self) -> None:
        other = self.start_service()
        other.reply, self.service.script = held(60), [GONE]
        with Lock("backup", [self.refusing_url(), self.service.url, other.url]):
            other.reply = (503, {})
        self.assertEqual(self.methods(), ["POST", "DELETE"])

    def test_claim_fails_if_no_instance_responds(self) -> None:
        lock = Lock("backup", [self.refusing_url(), self.refusing_url()])
        self.assertRaises(urllib.error.URLError, lock.__enter__)

    def test_holder_renews_through_another_instance_if_one_is_silent(self) -> None:
        other = self.start_service()
        other.reply, self.service.reply = held(60), held(6)
        self.service.responding.clear()
        with Lock("backup", [self.service.url, other.url]) as token:
            while not other.requests:
                time.sleep(0.01)
        self.assertEqual(token, 7)


if __name__ == "__main__":
    unittest.main()
