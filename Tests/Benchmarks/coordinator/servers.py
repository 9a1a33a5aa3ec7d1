"""The servers: each started on free ports of the loopback address, in a directory that is removed again."""

import getpass
import glob
import os
import shutil
import socket
import subprocess
import urllib.request

from . import contenders, processes

JARS = "/usr/share/java"
STANDALONE_TICK_MS = 2000


def four_letter_word(port, word):
    with socket.create_connection(("127.0.0.1", port), timeout=5) as connection:
        connection.sendall(word.encode())
        answer = b""
        while chunk := connection.recv(1 << 16):
            answer += chunk
    return answer.decode(errors="replace")


class Members:
    """Servers that can restart with their data. `processes` and `_launches` have the same order."""

    def __init__(self) -> None:
        self.processes: list[subprocess.Popen[bytes]] = []
        self._launches: list[tuple[list[str], str, int]] = []

    def _add(self, command: list[str], home: str, port: int) -> None:
        self._launches.append((command, home, port))
        self.processes.append(self._spawn(command, home))

    @staticmethod
    def _spawn(command: list[str], home: str) -> subprocess.Popen[bytes]:
        with open(os.path.join(home, "server.log"), "ab") as log:
            return processes.spawn(command, log, stdin=subprocess.DEVNULL, stdout=log, cwd=home)

    def restart(self, index: int) -> None:
        """Kills a member if it is still running, starts it again, and waits until it serves."""
        command, home, port = self._launches[index]
        self.processes[index].kill()
        self.processes[index].wait()
        self.processes[index] = self._spawn(command, home)
        processes.until(lambda: self._serves(port), f"the server on port {port} serves again")


class ZooKeeper(Members):
    """One server whose writes do not wait for the disk, or three that each sync every write before they agree to it."""

    def __init__(self, directory, members, java_options=()):
        super().__init__()
        self.addresses = []
        self.data_directory = os.path.join(directory, "zookeeper-1", "data")
        client_ports = processes.free_ports(members)
        quorum_ports = processes.free_ports(2 * members)
        java = os.environ.get("ZOOKEEPER_JAVA") or shutil.which("java")
        jars = os.environ.get("ZOOKEEPER_CLASSPATH") or f"{JARS}/zookeeper.jar:{JARS}/slf4j-simple.jar"
        for index in range(members):
            home = os.path.join(directory, f"zookeeper-{index + 1}")
            os.makedirs(os.path.join(home, "data"))
            settings = {
                "tickTime": STANDALONE_TICK_MS,
                "dataDir": os.path.join(home, "data"),
                "clientPort": client_ports[index],
                "clientPortAddress": "127.0.0.1",
                "maxClientCnxns": 0,
                "admin.enableServer": "false",
                "4lw.commands.whitelist": "*",
                "forceSync": "yes" if members > 1 else "no",
            }
            if members > 1:
                settings |= {"tickTime": 500, "initLimit": 40, "syncLimit": 3}
                settings |= {"minSessionTimeout": 4000, "maxSessionTimeout": 40000}
                for other in range(members):
                    first, second = quorum_ports[2 * other : 2 * other + 2]
                    settings[f"server.{other + 1}"] = f"127.0.0.1:{first}:{second}"
                with open(os.path.join(home, "data", "myid"), "w") as myid:
                    myid.write(str(index + 1))
            path = os.path.join(home, "zoo.cfg")
            with open(path, "w") as file:
                file.writelines(f"{key}={value}\n" for key, value in settings.items())
            command = [
                java,
                "-Xms512m",
                "-Xmx512m",
                *java_options,
                # An empty lock's path would be removed, and made again, in the middle of a round.
                "-Dznode.container.checkIntervalMs=3600000",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                "-cp",
                jars,
                "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                path,
            ]
            self._add(command, home, client_ports[index])
        try:
            for port in client_ports:
                processes.until(lambda port=port: self._serves(port), f"the ZooKeeper server on port {port} serves")
        except BaseException:
            self.close()
            raise
        # Followers first: a session of an ensemble's usual client is more often theirs.
        client_ports.sort(key=lambda port: "Mode: leader" in four_letter_word(port, "srvr"))
        self.addresses = [f"127.0.0.1:{port}" for port in client_ports]

    @staticmethod
    def _serves(port):
        try:
            return "Mode:" in four_letter_word(port, "srvr")
        except OSError:
            return False

    def leader(self) -> int:
        """The index of the leader in `processes`."""
        return ["Mode: leader" in four_letter_word(port, "srvr") for _, _, port in self._launches].index(True)

    def counter(self, name):
        """One of the counters that servers tell, of all members together."""
        total = 0
        for address in self.addresses:
            for line in four_letter_word(int(address.rpartition(":")[2]), "mntr").splitlines():
                key, _, value = line.partition("\t")
                total += int(value) if key == name else 0
        return total

    def requests(self):
        """Packets from clients: requests, and pings."""
        return self.counter("zk_packets_received")

    def writes(self):
        """The number of the last transaction, which counts them as long as the leader stays."""
        lines = four_letter_word(int(self.addresses[0].rpartition(":")[2]), "srvr").splitlines()
        return next(int(line.split()[1], 16) for line in lines if line.startswith("Zxid:"))

    @property
    def version(self):
        first = four_letter_word(int(self.addresses[0].rpartition(":")[2]), "srvr").splitlines()[0]
        return first.removeprefix("Zookeeper version: ").partition("-")[0]

    def close(self):
        for process in self.processes:
            processes.end(process)



class _Single:
    """A server that is one process on one port."""

    def __init__(self, directory, name):
        self.home = os.path.join(directory, name)
        os.makedirs(self.home)
        self.port = processes.free_ports(1)[0]
        self.addresses = [f"127.0.0.1:{self.port}"]
        self.process = None

    def launch(self, command, what):
        with open(os.path.join(self.home, "server.log"), "wb") as log:
            self.process = processes.spawn(command, log, stdin=subprocess.DEVNULL, stdout=log, cwd=self.home)
        try:
            processes.until(lambda: self.process.poll() is not None or processes.accepts(self.port), what)
            if self.process.poll() is not None:
                raise RuntimeError(f"{command[0]} ended: {self._last_line()}")
        except BaseException:
            self.close()
            raise

    def _last_line(self):
        with open(os.path.join(self.home, "server.log"), errors="replace") as log:
            lines = log.read().strip().splitlines()
        return lines[-1] if lines else "without a word"

    def close(self):
        if self.process:
            processes.end(self.process)


class Etcd(Members):
    """One member that does not sync, or three that do, as the ZooKeeper servers."""

    def __init__(self, directory, members):
        client_ports, peer_ports = processes.free_ports(members), processes.free_ports(members)
        cluster = ",".join(f"m{index}=http://127.0.0.1:{port}" for index, port in enumerate(peer_ports))
        super().__init__()
        self.addresses = [f"127.0.0.1:{port}" for port in client_ports]
        for index in range(members):
            home = os.path.join(directory, f"etcd-{index}")
            os.makedirs(home)
            client, peer = f"http://127.0.0.1:{client_ports[index]}", f"http://127.0.0.1:{peer_ports[index]}"
            command = ["etcd", "--name", f"m{index}", "--data-dir", os.path.join(home, "data")]
            command += ["--listen-client-urls", client, "--advertise-client-urls", client]
            command += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
            command += ["--initial-cluster", cluster, "--log-level", "error", "--logger", "zap"]
            if members == 1:
                command.append("--unsafe-no-fsync")
            self._add(command, home, client_ports[index])
        try:
            for port in client_ports:
                processes.until(lambda port=port: self._serves(port), f"etcd on port {port} serves")
        except BaseException:
            self.close()
            raise

    @staticmethod
    def _serves(port):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/health", timeout=2) as answer:
                return b"true" in answer.read()
        except OSError:
            return False

    @staticmethod
    def _metric(address: str, name: str, label: str = "") -> int:
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=10) as response:
            lines = response.read().decode().splitlines()
        return round(sum(float(line.split()[-1]) for line in lines if line.startswith(name) and label in line))

    def key_requests(self) -> int:
        """The requests to the key-value service of all members, which excludes lease renewals."""
        return sum(self._metric(address, "grpc_server_started_total", "etcdserverpb.KV") for address in self.addresses)

    def writes(self) -> int:
        """The committed Raft index."""
        return self._metric(self.addresses[0], "etcd_server_proposals_committed_total")

    @property
    def version(self):
        return subprocess.run(["etcd", "--version"], capture_output=True, text=True).stdout.splitlines()[0].split()[-1]

    def close(self):
        for process in self.processes:
            processes.end(process)


class Redis(_Single):
    """One server that keeps nothing on disk."""

    def __init__(self, directory, members):
        super().__init__(directory, "redis")
        command = ["redis-server", "--port", str(self.port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"]
        self.launch([*command, "--dir", self.home], "Redis serves")

    @property
    def version(self):
        words = subprocess.run(["redis-server", "--version"], capture_output=True, text=True).stdout.split()
        return next(word[2:] for word in words if word.startswith("v="))


class MariaDB(_Single):
    """One server that syncs once a second."""

    def __init__(self, directory, members):
        super().__init__(directory, "mariadb")
        data = os.path.join(self.home, "data")
        user = getpass.getuser()
        install = ["mariadb-install-db", "--no-defaults", f"--datadir={data}", f"--user={user}", "--skip-test-db"]
        install.append("--auth-root-authentication-method=normal")
        subprocess.run(install, check=True, capture_output=True)
        command = [self._program(), "--no-defaults", f"--datadir={data}", f"--user={user}", f"--port={self.port}"]
        command += ["--bind-address=127.0.0.1", f"--socket={self.home}/socket", f"--pid-file={self.home}/pid"]
        command += ["--innodb-flush-log-at-trx-commit=0", "--max-connections=2000", "--skip-name-resolve"]
        self.launch(command, "MariaDB serves")

    @staticmethod
    def _program():
        return shutil.which("mariadbd") or "/usr/sbin/mariadbd"

    @property
    def version(self):
        return subprocess.run([self._program(), "--version"], capture_output=True, text=True).stdout.split()[2]


class PostgreSQL(_Single):
    """One server that does not sync, like the single ZooKeeper server."""

    def __init__(self, directory: str, members: int) -> None:
        super().__init__(directory, "postgresql")
        self.programs = os.path.dirname(sorted(glob.glob("/usr/lib/postgresql/*/bin/postgres"))[-1])
        # PostgreSQL refuses to run as root, so it gets another user ID in a namespace of its own.
        user = ["unshare", "--map-user=1", "--map-group=1"] if os.geteuid() == 0 else []
        data = os.path.join(self.home, "data")
        subprocess.run([*user, f"{self.programs}/initdb", "--no-sync", "-A", "trust", "-U", "bench", data], check=True, capture_output=True)
        settings = ["-c", "fsync=off", "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="]
        self.launch([*user, f"{self.programs}/postgres", "-D", data, "-p", str(self.port), *settings], "PostgreSQL serves")

    @property
    def version(self) -> str:
        return subprocess.run([f"{self.programs}/postgres", "--version"], capture_output=True, text=True).stdout.split()[2]


def relayed(stack, directory, addresses, round_trip):
    """Addresses at which the same servers are reached by a longer way: what is sent there and back takes `round_trip` seconds more."""
    ports = [address.rpartition(":")[2] for address in addresses]
    with open(os.path.join(directory, "relay.log"), "ab") as log:
        # Half of it each way.
        command = [contenders.build_relay(), str(round(round_trip * 1e6 / 2)), *ports]
        process = processes.spawn(command, log, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    stack.callback(processes.end, process)
    listening = process.stdout.readline().decode().split()
    if len(listening) != len(ports):
        raise RuntimeError(f"the relay does not listen; see {log.name}")
    return [f"127.0.0.1:{port}" for port in listening]


def start(stack, directory, entries, ensemble, round_trip):
    """Starts what the contenders need; a contender whose server does not come up is missing. `stack` stops it all.

    Contenders find a server at its `contacts`, which are its addresses where there is no round trip to add."""
    environment = {}
    for name in dict.fromkeys(entry.server for entry in entries if not entry.missing):
        kind = KINDS[name]
        try:
            if ensemble and issubclass(kind, _Single):
                raise RuntimeError("it is one server, not to be compared with a quorum")
            server = kind(directory, 3 if ensemble else 1)
        except (OSError, RuntimeError, subprocess.SubprocessError) as error:
            if name == "zookeeper":
                raise
            for entry in entries:
                if entry.server == name:
                    entry.missing = f"no server: {error}"
            continue
        stack.callback(server.close)
        server.contacts = relayed(stack, directory, server.addresses, round_trip) if round_trip else server.addresses
        environment[name] = server
    return environment


KINDS = {"zookeeper": ZooKeeper, "etcd": Etcd, "redis": Redis, "mariadb": MariaDB, "postgresql": PostgreSQL}
