"""Fault injection for test clusters. Each fault is started, ended, and then verified to have taken effect."""

from samyama.testing.faults.corruption import CorruptValue, RolledBackDisk
from samyama.testing.faults.fault import CombinedFault, Fault
from samyama.testing.faults.nemesis import FAULT_FACTORIES, FaultRecord, IneffectiveFault, Nemesis
from samyama.testing.faults.network import (
    Bridge,
    CutOneWay,
    Halves,
    Isolate,
    Lossy,
    Reset,
    Ring,
    Slow,
)
from samyama.testing.faults.partial import BlockedLog, ClockJump, StuckThreads, instrument
from samyama.testing.faults.processes import Kill, Pause, Stop, pick_all, pick_follower, pick_leader

__all__ = [
    "FAULT_FACTORIES",
    "BlockedLog",
    "Bridge",
    "ClockJump",
    "CorruptValue",
    "CutOneWay",
    "FaultRecord",
    "Fault",
    "Halves",
    "Isolate",
    "Kill",
    "Lossy",
    "Nemesis",
    "Pause",
    "Reset",
    "Ring",
    "RolledBackDisk",
    "Slow",
    "Stop",
    "StuckThreads",
    "CombinedFault",
    "IneffectiveFault",
    "instrument",
    "pick_follower",
    "pick_all",
    "pick_leader",
]
