"""Rounds: in each, every contender does the same piece of work once, one after the other."""

import contextlib
import dataclasses
import os
import random
import re
import sys
import time

from . import contenders, figures, processes, targets, warmup, workloads

SESSION_TIMEOUT_MS = 20_000
# Two ticks of the servers: as little as they agree to.
CRASH_TIMEOUT_MS = 4_000
# How long all workloads may take together, in a full run and in a quick one, unless one round of each takes longer.
ALL_SECONDS = (2400, 150)
# The longest warm-up, in a full run and in a quick one. It ends earlier if the rates are stable.
WARM_UP_SECONDS = (900, 120)
# A contender that has taken so long for one workload, in a full run and in a quick one, is left out of its later rounds.
PATIENCE_SECONDS = (60, 2)
# How long each contender warms up for a `keys` workload, in a full run and in a quick one.
KEYS_WARM_UP_SECONDS = (1, 0.3)
# The number of key paths that the witness deletes in one transaction.
DELETIONS_PER_TRANSACTION = 500
# Timers and the order of the threads add instructions by chance, so a quick run compares the lowest of this many samples with a limit.
# It stops at the first one that is within the limit.
GUARDED_SAMPLES = 3
# Without fair scheduling, the kernel picks the next thread, so the count depends on the machine's speed and load.
CALLGRIND = ("valgrind", "--tool=callgrind", "--fair-sched=yes", "--callgrind-out-file=/dev/null")


def say(text):
    print(text, file=sys.stderr, flush=True)


class Failed(Exception):
    """A result that cannot be believed."""


def expected_grants(request: dict) -> int:
    """Returns the number of grants that a request asks for."""
    return {
        "idle": request.get("locks", 0) + request.get("waiters", 0),
        "cycle": request.get("locks", 1) * request.get("cycles", 0),
        "revisit": request.get("locks", 1) * request.get("cycles", 0),
        "keys": request.get("tasks", 1) * request.get("cycles", 0),
        "fleet": request.get("tasks", 1) * request.get("cycles", 0),
        "backlog": request.get("waiters") or request.get("tasks", 1) * request.get("cycles", 0),
        "contend": request.get("grants", 0),
        "chain": request.get("depth", 0) + 1,
    }[request["workload"]]


def check(entry, workload, request, answer, creates):
    """The work was done, all of it, by one at a time, and in turn; a program that does less is not quick."""
    expected = expected_grants(request)
    if answer["grants"] != expected:
        raise Failed(f"{answer['grants']} grants, not {expected}")
    if answer.get("overlaps"):
        raise Failed(f"{answer['overlaps']} grants while the lock was held")
    if answer.get("out_of_order"):
        raise Failed(f"{answer['out_of_order']} grants out of turn")
    # Those who take turns in memory need not enter each time.
    if creates is not None and creates < (1 if "max_consecutive" in request else expected):
        raise Failed(f"{expected} grants, yet the server saw {creates} entries")


class Witness:
    """Asks the servers themselves what was done: by a client that no contender knows of."""

    def __init__(self, address):
        from kazoo.client import KazooClient

        self._client = KazooClient(hosts=address, timeout=20)
        self._client.start()

    def entries(self, path, locks):
        """How many znodes were ever made below a lock's paths, and how many are there."""
        made = left = 0
        for name in [path] if locks == 1 else [f"{path}-{number}" for number in range(locks)]:
            # What a follower says may be old.
            self._client.sync(name)
            stat = self._client.exists(name)
            if stat:
                # A server tells of twice the creates, less the children that are there.
                made += (stat.cversion + stat.numChildren) // 2
                left += stat.numChildren
        return made, left

    def create_parent(self, parent):
        """Creates the parent znode for one round of keys."""
        self._client.create(parent)

    def create_all(self, paths: list[str], data: bytes) -> None:
        transaction = self._client.transaction()
        for path in paths:
            transaction.create(path, data)
        transaction.commit()

    def settled_keys(self, parent):
        """Returns how many key paths were created under `parent`, and how many remain after any background deletion."""
        previous, (made, left) = None, self.entries(parent, 1)
        while left and left != previous:
            time.sleep(0.15)
            previous, (made, left) = left, self.entries(parent, 1)
        return made, left

    def delete_keys(self, parent):
        """Deletes `parent` and its key paths, so that they do not slow later rounds.

        The server rejects the deletion of a path that has children, so this also verifies that every lock was released."""
        deadline = time.monotonic() + 10
        while names := self._client.get_children(parent):
            if time.monotonic() > deadline:
                raise Failed(f"some keys under {parent} are still locked 10 s after the round")
            for first in range(0, len(names), DELETIONS_PER_TRANSACTION):
                transaction = self._client.transaction()
                for name in names[first : first + DELETIONS_PER_TRANSACTION]:
                    transaction.delete(f"{parent}/{name}")
                if any(isinstance(result, Exception) for result in transaction.commit()):
                    time.sleep(0.05)
        self._client.delete(parent)

    def close(self):
        self._client.stop()
        self._client.close()


class Bench:
    """The contenders that are there, and what they have answered."""

    def __init__(self, entries, environment, directory, quick):
        self.entries = entries
        self.environment = environment
        self.directory = directory
        self.quick = quick
        self.running = {}
        self.results = {}
        self.problems = {}
        self.spent = {}
        self.key_parents = 0

    def contender(self, entry):
        if entry.name not in self.running:
            self.running[entry.name] = self.start(entry, entry.name)
        return self.running[entry.name]

    def start(self, entry, label, timeout_ms=SESSION_TIMEOUT_MS, environment=None):
        addresses = self.environment[entry.server].contacts
        log = os.path.join(self.directory, f"{label}.log")
        return processes.Contender(entry.name, [*entry.command, str(timeout_ms), *addresses], log, environment)

    def drop(self, entry):
        contender = self.running.pop(entry.name, None)
        if contender:
            contender.kill()

    def able(self, workload):
        for entry in self.entries:
            if entry.only and workload.group not in entry.only:
                continue
            reason = entry.missing or entry.cannot.get(workload.name) or entry.cannot.get(workload.group)
            if reason:
                self.problems.setdefault((workload.name, entry.name), reason)
            elif (workload.name, entry.name) not in self.problems:
                yield entry

    def warm_up(self) -> dict:
        """Loads the servers and the contenders until their rates are stable, and returns how that went."""
        entries = [entry for entry in self.entries if not entry.missing and entry.server in ("zookeeper", "etcd")]
        requests = [
            {"workload": "contend", "contenders": 8, "sessions": 8, "grants": 100},
            {"workload": "cycle", "locks": 1, "cycles": 100},
        ]
        keys = next(workload for workload in workloads.ALL if workload.name == "W12-64")

        def run_once(entry: contenders.Entry) -> None:
            for request in requests:
                self.contender(entry).ask({**request, "path": f"/bench/{entry.name}/warm-up"}, 60)

        def measure_rates() -> dict[str, float]:
            """Runs every contender, and returns the rates on new keys of those that represent the servers."""
            rates = {}
            for entry in list(entries):
                try:
                    run_once(entry)
                    if entry.name in (contenders.OURS, "etcd"):
                        answers = [self.lock_keys(entry, keys, keys.requested(self.quick)) for _ in range(3)]
                        rates[entry.name] = figures.median([keys.figure(answer) for answer in answers])
                except (processes.ContenderFailed, Failed):
                    # It will say so again when it is measured.
                    self.drop(entry)
                    entries.remove(entry)
            return rates

        result = warmup.until_stable(measure_rates, WARM_UP_SECONDS[self.quick])
        say(warmup.describe(result))
        return result

    def run(self, workload, seconds):
        """Measures one workload. When `seconds` are over, after one round at the least, there is no other."""
        rounds = workload.rounds[self.quick]
        warm_up = workload.warm_up[self.quick]
        if not rounds:
            return
        begin = time.monotonic()
        special = {"crash": self.crash_round, "allocations": self.allocation_round, "instructions": self.instruction_round}
        one_round = special.get(workload.kind, self.round)
        done = 0
        for number in range(-warm_up, rounds):
            elapsed = time.monotonic() - begin
            if number < -1 and elapsed > seconds / 3:
                continue
            if done and elapsed > seconds:
                break
            answers = one_round(workload, number)
            if number >= 0:
                done += 1
                for name, answer in answers.items():
                    self.results.setdefault(workload.name, {}).setdefault(name, {})[number] = answer
        say(f"{workload.name}: {done} rounds in {time.monotonic() - begin:.0f} s")

    def round(self, workload, number):
        answers = {}
        has_keys = workload.request.get("workload") == "keys"
        for entry in self.in_turn(list(self.able(workload)), number):
            # Nothing there gets warm, and those that poll take their time.
            if number < 0 and entry.server not in ("zookeeper", "etcd") and not has_keys:
                continue
            begin, key = time.monotonic(), (workload.name, entry.name)
            is_slow = self.spent.get(key, 0) > PATIENCE_SECONDS[self.quick]
            if workload.patience and number >= 2:
                is_slow = is_slow or self.spent.get(key, 0) > workload.patience
            if is_slow and entry.name != contenders.OURS:
                continue
            try:
                if not has_keys:
                    answers[entry.name] = self.piece(entry, workload)
                elif number < 0:
                    self.warm_up_keys(entry, workload)
                else:
                    answers[entry.name] = self.lock_keys(entry, workload, workload.requested(self.quick))
                if number >= 0:
                    self.spent[key] = self.spent.get(key, 0) + time.monotonic() - begin
            except (processes.ContenderFailed, Failed) as problem:
                self.fails(workload, entry, problem)
        return answers

    def fails(self, workload, entry, problem):
        self.problems[workload.name, entry.name] = str(problem)
        self.drop(entry)
        say(f"{workload.name}, {entry.name}: {problem}")

    @staticmethod
    def in_turn(entries, number):
        """Nobody is always the first, or always behind the same one's left-overs."""
        if not entries:
            return []
        shift = number % len(entries)
        turned = entries[shift:] + entries[:shift]
        return turned if number // len(entries) % 2 == 0 else turned[::-1]

    def piece(self, entry, workload):
        request = {**workload.requested(self.quick), "path": f"/bench/{entry.name}/{workload.name}"}
        is_fresh = workload.kind == "fresh"
        contender = self.start(entry, f"{entry.name}-{workload.name}") if is_fresh else self.contender(entry)
        witness = self.environment.get("witness") if entry.server == "zookeeper" else None
        locks = 0 if request["workload"] in ("idle", "backlog") else request.get("locks", 1)
        try:
            before = witness.entries(request["path"], locks)[0] if witness else 0
            if workload.group == "W8":
                answer = self.ask_and_count(entry, contender, request, workload.timeout)
            else:
                answer = contender.ask(request, workload.timeout)
        finally:
            if is_fresh:
                contender.close()
        creates = None
        if witness and locks:
            creates = witness.entries(request["path"], locks)[0] - before
            # The last one's release may be on its way.
            processes.until(lambda: witness.entries(request["path"], locks)[1] == 0, "the queue is empty", 10)
        check(entry, workload, request, answer, creates)
        answer["waiters"] = request.get("waiters", 0)
        return answer

    def warm_up_keys(self, entry, workload):
        """Repeats a shorter request for a fixed time, because a full round takes the slowest peers several seconds."""
        request = workload.requested(self.quick)
        request["cycles"] //= 4
        deadline = time.monotonic() + KEYS_WARM_UP_SECONDS[self.quick]
        while time.monotonic() < deadline:
            self.lock_keys(entry, workload, request)

    def lock_keys(self, entry, workload, request):
        """Runs one `keys` request under a new parent, and verifies on the server that every key's path was created."""
        from kazoo.exceptions import KazooException

        self.key_parents += 1
        # The parent is at the top level because some peers send a request for each ancestor of a new path.
        parent = f"/keys-{self.key_parents:05}"
        request = {**request, **entry.key_options, "path": parent}
        witness = self.environment.get("witness") if entry.server == "zookeeper" else None
        left = 0
        try:
            if witness:
                witness.create_parent(parent)
            answer = self.contender(entry).ask(request, workload.timeout)
            check(entry, workload, request, answer, None)
            if witness:
                made, left = witness.settled_keys(parent)
                witness.delete_keys(parent)
                keys = {workloads.key_name(request, task, cycle) for task in range(request["tasks"]) for cycle in range(request["cycles"])}
                if made < len(keys):
                    raise Failed(f"{len(keys)} keys were locked, but the server created only {made} paths")
        except KazooException as error:
            raise Failed(f"the witness could not verify {parent}: {error!r}") from error
        return {**answer, "znodes_left": left}

    def ask_and_count(self, entry, contender, request, timeout):
        """With the traffic that it makes, less the pings and renewals of everybody's sessions in that time."""
        marks = [(time.monotonic(), *self.traffic(entry, contender))]
        time.sleep(1)
        marks.append((time.monotonic(), *self.traffic(entry, contender)))
        answer = contender.ask(request, timeout)
        marks.append((time.monotonic(), *self.traffic(entry, contender)))
        (idle, *upkeep), (busy, *traffic) = ([new - old for new, old in zip(after, before)] for before, after in zip(marks, marks[1:]))
        answer["requests"], answer["bytes"] = (all_of_it - rest * busy / idle for all_of_it, rest in zip(traffic, upkeep))
        return answer

    def traffic(self, entry, contender):
        """Requests that the servers have had from all clients, and bytes between them and this contender."""
        server = self.environment[entry.server]
        ports = [address.rpartition(":")[2] for address in server.contacts]
        requests = server.requests() if hasattr(server, "requests") else 0
        return requests, processes.bytes_of([contender.process.pid], ports)

    def allocation_round(self, workload, number):
        """By a library that counts them, in a process of its own. What one request costs more than a smaller one is counted, so
        that connecting, reading requests and writing answers are not."""
        answers = {}
        request = workload.requested(self.quick)
        for entry in self.able(workload):
            path = os.path.join(self.directory, f"{entry.name}-allocations")
            with open(path, "wb") as file:
                file.write(bytes(8))
            try:
                library = contenders.build_interposer(self.directory)
                environment = {"LD_PRELOAD": library, "ALLOCATIONS_FILE": path}
                contender = self.start(entry, f"{entry.name}-W9", environment=environment)
                counts = []
                for cycles in (request["cycles"], request["cycles"], 3 * request["cycles"]):
                    whole = {**request, "cycles": cycles, "path": f"/bench/{entry.name}/{workload.name}", "omits_times": True}
                    before = self.allocations(path)
                    answer = contender.ask(whole, workload.timeout)
                    check(entry, workload, whole, answer, None)
                    counts.append(self.allocations(path) - before)
                contender.close()
                if not counts[0]:
                    raise Failed("no allocation was seen")
                answers[entry.name] = {"allocations": (counts[2] - counts[1]) / (2 * expected_grants(request)), "grants": 1}
            except (processes.ContenderFailed, contenders.Missing, Failed) as problem:
                self.fails(workload, entry, problem)
        return answers

    def instruction_round(self, workload, number):
        """By valgrind, which runs one thread at a time: nearly the same on every machine, even a busy one. As with allocations,
        what more work costs is counted, here by two processes."""
        answers = {}
        for entry in self.able(workload):
            try:
                contenders.install("valgrind")
                samples = [self.instructions(entry, workload)]
                if self.quick and entry.name == contenders.OURS:
                    while len(samples) < GUARDED_SAMPLES and samples[-1] > targets.GUARDED[workload.name][1]:
                        say(f"{workload.name}: {samples[-1]:,.0f} exceeds the limit; taking another sample")
                        samples.append(self.instructions(entry, workload))
                answers[entry.name] = {"instructions": min(samples), "grants": 1}
            except (processes.ContenderFailed, contenders.Missing, Failed) as problem:
                self.fails(workload, entry, problem)
        return answers

    def instructions(self, entry: contenders.Entry, workload: workloads.Workload) -> float:
        """Returns one sample of the instructions for each grant."""
        request = workload.requested(self.quick)
        # A deeper queue would cost more for each waiter, so such a request is repeated instead.
        unit = next((name for name in ("cycles", "grants") if name in request), None)
        repeats = request.pop("repeats", 1)
        counts = []
        for times in (1, 4):
            log = os.path.join(self.directory, f"{entry.name}-{workload.name}-{times}")
            wrapped = dataclasses.replace(entry, command=[*CALLGRIND, f"--log-file={log}", *entry.command])
            contender = self.start(wrapped, f"{entry.name}-{workload.name}")
            whole = {**request, "path": f"/bench/{entry.name}/{workload.name}", "omits_times": True}
            if unit:
                whole[unit] *= times
            for _ in range(1 if unit else times * repeats):
                check(entry, workload, whole, contender.ask(whole, workload.timeout), None)
            contender.close()
            counts.append(self.collected(log))
        return (counts[1] - counts[0]) / (3 * repeats * expected_grants(request))

    @staticmethod
    def collected(log):
        with open(log, errors="replace") as file:
            found = re.findall(r"Collected : (\d+)", file.read())
        if not found:
            raise Failed("valgrind did not say what it counted")
        return int(found[-1])

    @staticmethod
    def allocations(path):
        with open(path, "rb") as file:
            return int.from_bytes(file.read(8), sys.byteorder)

    def start_sidecar(self, entry: contenders.Entry, stack: contextlib.ExitStack) -> dict[str, str] | None:
        """Starts `zklock close-session` if the entry has a sidecar, and returns the environment of its holder."""
        if entry.name != contenders.SIDECAR:
            return None
        file = os.path.join(self.directory, "W7.session")
        zklock = os.path.join(os.path.dirname(entry.command[0]), "zklock")
        command = [zklock, "close-session", "--watch", "--servers", ",".join(self.environment[entry.server].contacts), file]
        stack.callback(processes.Contender("zklock", command, f"{file}.log", None).kill)
        return {**os.environ, "ZOOKEEPER_SESSION_FILE": file}

    def crash_round(self, workload, number):
        """All contenders at a time, since what takes time is that their servers wait."""
        pairs, answers = {}, {}
        sidecars = contextlib.ExitStack()
        # The previous round ended on a tick of the server, so the sessions would always start at the same phase of one.
        time.sleep(random.uniform(0, CRASH_TIMEOUT_MS / 2000))
        try:
            for entry in self.able(workload):
                path = f"/bench/{entry.name}/W7-{number}"
                try:
                    roles = {"holds": self.start_sidecar(entry, sidecars), "waits": None}
                    pair = [self.start(entry, f"{entry.name}-W7-{role}", CRASH_TIMEOUT_MS, more) for role, more in roles.items()]
                    pairs[entry.name] = (entry, *pair)
                    pair[0].ask({"workload": "hold", "path": path}, workload.timeout)
                    pair[1].send({"workload": "wait", "path": path})
                except processes.ContenderFailed as problem:
                    self.fails(workload, entry, problem)
            # All of them stand in their queues.
            time.sleep(1)
            # A session timeout spans a whole number of ticks, and of the intervals in which the clients send heartbeats.
            time.sleep(random.uniform(0, CRASH_TIMEOUT_MS / 1000))
            killed = {}
            for name, (entry, holder, waiter) in pairs.items():
                if waiter.has_answer(0):
                    self.fails(workload, entry, "granted while the lock was held")
                    continue
                holder.kill()
                killed[name] = time.monotonic()
            while killed.keys() - answers.keys():
                for name in killed.keys() - answers.keys():
                    entry, _, waiter = pairs[name]
                    try:
                        if waiter.has_answer(0.0005):
                            waiter.answer(1)
                            answers[name] = {"seconds": time.monotonic() - killed[name], "grants": 1}
                        elif time.monotonic() - killed[name] > workload.timeout:
                            raise processes.ContenderFailed(f"not granted within {workload.timeout:.0f} s")
                    except processes.ContenderFailed as problem:
                        self.fails(workload, entry, problem)
                        del killed[name]
        finally:
            sidecars.close()
            for _, *pair in pairs.values():
                for contender in pair:
                    contender.kill()
        return answers

    def close(self):
        for contender in self.running.values():
            contender.close()
