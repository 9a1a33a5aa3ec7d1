"""What clients cost a server while nothing happens, on paper. `cost.py` finds the prices, and checks the sums."""

from dataclasses import dataclass

# A client makes so many requests in each session timeout: writes if it holds a lock or is next for one, and reads if not.
UPKEEPS_PER_TIMEOUT = 6
# The default of the library.
SESSION_TIMEOUT = 10


@dataclass(frozen=True)
class Crowd:
    """Holders, and then waiters, are dealt out to the sessions in turn."""

    sessions: int
    locks: int
    waiters: int

    @property
    def writers(self):
        """The sessions that hold a lock or are next for one."""
        return min(self.sessions, self.locks + min(self.locks, self.waiters))

    @property
    def requests(self):
        """In a second, like `writes`."""
        return self.sessions * UPKEEPS_PER_TIMEOUT / SESSION_TIMEOUT

    @property
    def writes(self):
        return self.writers * UPKEEPS_PER_TIMEOUT / SESSION_TIMEOUT


@dataclass
class Prices:
    """Bytes: of a server's memory for a session, a lock and a waiter, and on the wire for a read and a write with their answers."""

    session: float
    lock: float
    waiter: float
    read: float
    write: float

    def memory(self, crowd):
        return crowd.sessions * self.session + crowd.locks * self.lock + crowd.waiters * self.waiter

    def traffic(self, crowd):
        """Bytes in a second, where no session has more than one lock."""
        return (crowd.requests - crowd.writes) * self.read + crowd.writes * self.write
