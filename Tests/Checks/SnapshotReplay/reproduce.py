#!/usr/bin/env python3
"""Reproduces the bug in README.md on a temporary server. Exit status: 1 if it is affected, 2 if the run shows nothing."""

import argparse
import contextlib
import logging
import os
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

try:
    from kazoo.client import KazooClient
except ImportError:
    print("This script needs the Python package kazoo.", file=sys.stderr)
    sys.exit(2)


@contextlib.contextmanager
def server(classpath: str, settings: Path, port: int) -> Iterator[KazooClient]:
    # Compressing random data keeps the snapshot in progress for about a second.
    command = ["java", "-Dzookeeper.snapshot.compression.method=gz", "-cp", classpath]
    command += ["org.apache.zookeeper.server.ZooKeeperServerMain", str(settings)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        client = KazooClient(f"127.0.0.1:{port}", connection_retry={"max_tries": -1, "max_delay": 0.2})
        try:
            client.start(timeout=60)
            yield client
        finally:
            client.stop()
            process.kill()


def is_snapshot_complete(port: int) -> bool:
    """The server writes its first snapshot when it starts, so this checks for the second."""
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
        connection.sendall(b"mntr")
        return b"zk_cnt_snapshottime\t2" in connection.makefile("rb").read()


def recreate_parents_during_snapshot(client: KazooClient, folder: Path) -> None:
    # The snapshot reaches /a before /b and /c.
    for path in ("/a", "/b", "/c"):
        client.create(path)
    for _ in range(50):
        client.create("/a/", os.urandom(900_000), sequence=True)
    while len(list(folder.glob("version-2/snapshot.*"))) < 2:
        client.set("/a", b"")

    for parent in ("/b", "/c"):
        client.delete(parent)
        client.create(parent)
    # With `include_data`, the request is a `create2`, as current clients send it.
    client.create("/b/child", include_data=True)
    with client.transaction() as workaround:
        workaround.create("/c/child")
        workaround.delete("/c/child")
        workaround.create("/c/child")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("classpath", help="the jars of the server")
    classpath = parser.parse_args().classpath
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]

    with tempfile.TemporaryDirectory() as folder:
        settings = Path(folder, "zoo.cfg")
        lines = [f"dataDir={folder}", f"clientPort={port}", "clientPortAddress=127.0.0.1", "snapCount=400"]
        settings.write_text("\n".join([*lines, "admin.enableServer=false", "4lw.commands.whitelist=mntr"]))
        with server(classpath, settings, port) as client:
            recreate_parents_during_snapshot(client, Path(folder))
            if is_snapshot_complete(port):
                print("The snapshot ended too early. Run the script again.")
                return 2
            deadline = time.monotonic() + 120
            while not is_snapshot_complete(port):
                if time.monotonic() > deadline:
                    print("The snapshot did not end within two minutes.")
                    return 2
                time.sleep(0.1)
        with server(classpath, settings, port) as client:
            for parent, method in (("/b", "one create"), ("/c", "create, delete, create")):
                exists = client.exists(f"{parent}/child") is not None
                print(f"{method}: the child exists: {exists}; its parent lists {client.get_children(parent)}")
            is_listed = client.get_children("/b") == ["child"]
            number = int(client.create("/b/next-", sequence=True)[-10:])
            print(f"one create: the next sequence number is {number}, and should be 1")
            return 0 if is_listed and number == 1 else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Exception:  # noqa: BLE001 (Python's own status for any exception would mean that the server is affected.)
        traceback.print_exc()
        sys.exit(2)
