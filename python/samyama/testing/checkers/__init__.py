"""Checks recorded histories: are they linearizable or strictly serializable, and is every acknowledged write there?"""

from samyama.testing.checkers.cycles import Anomaly
from samyama.testing.checkers.linearizability import (
    Undecided,
    Violation,
    check_counter,
    check_linearizable,
    check_register,
)
from samyama.testing.checkers.list_append import Transaction, check_list_append
from samyama.testing.checkers.models import Counter, Model, Operation, Register
from samyama.testing.checkers.serials import SerialsReport, check_serials
from samyama.testing.checkers.sessions import (
    BookmarkRead,
    Observation,
    check_bookmarks,
    check_monotonic_reads,
)

__all__ = [
    "Anomaly",
    "BookmarkRead",
    "Counter",
    "Model",
    "Operation",
    "Register",
    "SerialsReport",
    "Observation",
    "Transaction",
    "Undecided",
    "Violation",
    "check_bookmarks",
    "check_counter",
    "check_linearizable",
    "check_list_append",
    "check_monotonic_reads",
    "check_register",
    "check_serials",
]
