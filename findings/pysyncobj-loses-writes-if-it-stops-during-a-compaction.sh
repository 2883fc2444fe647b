#!/usr/bin/env bash
# PySyncObj 0.3.15: a node that stops during a log compaction discards committed entries of its
# journal at the next start. An orderly destroy() is enough, and so is a kill of the process.
#
# A child process writes the dump, and the node shortens its journal at a later tick. At the start,
# SyncObj.__loadDumpFile keeps the journal only if it begins exactly with the dump's last two entries.
# A journal that has not been shortened yet begins earlier, so it is cleared, together with all
# entries that are newer than the dump.
#
# Here all three nodes have applied the item "during" before they stop. In the control, they finish
# the compaction first.
#
# Seen:
#   stopped after the compaction: ['before', 'during']
#   stopped during the compaction: ['before']
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable python3-pysyncobj=0.3.15-1
cat >"$work/main.py" <<'PYTHON'
import contextlib, os, sys, time
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated


class Ballast:
    """Stands for a large state: it takes three seconds to dump."""

    def __reduce__(self):
        time.sleep(3)
        return Ballast, ()


class Store(SyncObj):
    def __init__(self, address, cluster):
        conf = SyncObjConf(autoTick=False, bindAddress=address, connectionRetryTime=0.1,
                           journalFile=f"{address}.journal", fullDumpFile=f"{address}.dump")
        super().__init__(address, cluster, conf)
        self.items = []
        self.ballast = Ballast()

    @replicated
    def append(self, item):
        self.items.append(item)

    @replicated
    def read(self):
        return list(self.items)


def run(nodes, until):
    """Lets the nodes work until the condition holds."""
    deadline = time.monotonic() + 60
    while not until():
        if time.monotonic() > deadline:
            sys.exit("timed out")
        for node in nodes:
            node.doTick(0.005)


def call(nodes, method, *args):
    """Performs a replicated call, which must succeed, and returns its result."""
    answers = []
    method(*args, callback=lambda *answer: answers.append(answer))
    run(nodes, lambda: answers)
    result, error = answers[0]
    if error != FAIL_REASON.SUCCESS:
        sys.exit(f"a call failed with the reason {error}")
    return result


def elect(nodes):
    """Returns the leader, once all of the nodes follow it."""
    def leaders():
        return [n for n in nodes if all(m.getStatus()["leader"] == n.selfNode for m in nodes)]
    run(nodes, leaders)
    return leaders()[0]


def trial(port, wait):
    cluster = [f"127.0.0.1:{port + i}" for i in range(3)]
    nodes = [Store(address, cluster) for address in cluster]
    leader = elect(nodes)
    call(nodes, leader.append, "before")
    run(nodes, lambda: all("before" in node.items for node in nodes))

    for node in nodes:
        node.forceLogCompaction()
        node.doTick()
    call(nodes, leader.append, "during")
    run(nodes, lambda: all("during" in node.items for node in nodes))
    if wait:
        length = leader.raftLastApplied
        run(nodes, lambda: all(node.getStatus()["log_len"] < length for node in nodes))
    for node in nodes:
        node.destroy()
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()  # for the children that write the dumps

    nodes = [Store(address, cluster) for address in cluster]
    items = call(nodes, elect(nodes).read)
    print(f"stopped {'after' if wait else 'during'} the compaction: {items}")
    for node in nodes:
        node.destroy()
    return items


control, test = trial(24330, wait=True), trial(24340, wait=False)
sys.exit(control != ["before", "during"] or test != ["before"])
PYTHON
in_debian python3 main.py
