"""Starts temporary database servers, which listen only on Unix sockets in private folders."""

import os
import pwd
import re
import shutil
import signal
import sqlite3
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import psycopg2
import pymysql
import redis

# The longest wait, in seconds, for a server to start or for a row lock.
HANG_LIMIT = 120


class Connection:
    """A connection in autocommit mode, whose statements have parameters such as `:token`."""

    def __init__(self, driver: Any) -> None:
        self.driver = driver

    def run(self, statement: str, **values: object) -> Any:
        """Returns the first value of the result, if there is one."""
        if not isinstance(self.driver, sqlite3.Connection):
            statement = re.sub(r":(\w+)", r"%(\1)s", statement)
        with closing(self.driver.cursor()) as cursor:
            cursor.execute(statement, values)
            row = cursor.fetchone() if cursor.description else None
        return row[0] if row else None

    @contextmanager
    def transaction(self) -> Iterator[None]:
        self.run("BEGIN")
        try:
            yield
        except Exception:
            self.run("ROLLBACK")
            raise
        self.run("COMMIT")


Connect = Callable[[], Connection]


@contextmanager
def private_folder() -> Iterator[str]:
    with tempfile.TemporaryDirectory(prefix="databases-") as folder:
        if os.getuid() == 0:
            shutil.chown(folder, "nobody")
        yield folder


def confined(command: list[str]) -> list[str]:
    """Makes a command exit with this process, and drops root's privileges, with which PostgreSQL does not start."""
    user = ["--reuid=nobody", f"--regid={pwd.getpwnam('nobody').pw_gid}", "--clear-groups"] if os.getuid() == 0 else []
    return ["setpriv", *user, "--pdeathsig=QUIT", *command]


@contextmanager
def running(command: list[str], folder: str, ready: str) -> Iterator[None]:
    """Runs a server, and enters the context once its log contains `ready`."""
    with subprocess.Popen(confined(command), cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as server:
        log: list[str] = []
        settled = threading.Event()

        def read_log() -> None:
            for line in server.stdout or ():
                log.append(line)
                if ready in line.lower():
                    settled.set()
            settled.set()

        reader = threading.Thread(target=read_log, daemon=True)
        reader.start()
        try:
            settled.wait(HANG_LIMIT)
            if ready not in "".join(log).lower():
                raise RuntimeError(f"{command[0]} did not start:\n{''.join(log)}")
            yield
        finally:
            server.send_signal(signal.SIGTERM)
            reader.join(HANG_LIMIT)
            server.kill()


@contextmanager
def postgresql() -> Iterator[Connect]:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
    with private_folder() as folder:
        initialize = [f"{programs}/initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=postgres", "data"]
        subprocess.run(confined(initialize), cwd=folder, stdout=subprocess.DEVNULL, check=True)

        def connect() -> Connection:
            driver = psycopg2.connect(host=folder, user="postgres", dbname="postgres")
            driver.autocommit = True
            return Connection(driver)

        command = [f"{programs}/postgres", "-D", "data", "-F", "-h", "", "-k", folder, f"--lock-timeout={HANG_LIMIT}s"]
        with running(command, folder, "ready to accept connections"):
            yield connect


@contextmanager
def mariadb() -> Iterator[Connect]:
    with private_folder() as folder:
        socket = f"{folder}/socket"
        command = ["/usr/sbin/mariadbd", "--no-defaults", f"--datadir={folder}", f"--socket={socket}", "--skip-networking"]
        command += ["--skip-grant-tables", f"--innodb-lock-wait-timeout={HANG_LIMIT}"]
        # Behave like MySQL. With this option on, MariaDB itself rejects a write from an outdated snapshot.
        command += ["--loose-innodb-snapshot-isolation=OFF"]
        with running(command, folder, "ready for connections"):
            with pymysql.connect(unix_socket=socket) as driver:
                Connection(driver).run("CREATE DATABASE shop")
            yield lambda: Connection(pymysql.connect(unix_socket=socket, database="shop", autocommit=True))


@contextmanager
def sqlite() -> Iterator[Connect]:
    with private_folder() as folder:
        yield lambda: Connection(sqlite3.connect(f"{folder}/shop", isolation_level=None))


@contextmanager
def redis_client() -> Iterator[Any]:
    with private_folder() as folder:
        # The program's name selects its mode. Debian's redis-server package adds this link, but also starts a service.
        Path(folder, "redis-server").symlink_to("/usr/bin/redis-check-rdb")
        command = ["./redis-server", "--port", "0", "--unixsocket", "socket", "--save", ""]
        with running(command, folder, "ready to accept connections"):
            yield redis.Redis(unix_socket_path=f"{folder}/socket", decode_responses=True)
