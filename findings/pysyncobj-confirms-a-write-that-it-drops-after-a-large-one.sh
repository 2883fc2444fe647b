#!/usr/bin/env bash
# PySyncObj 0.3.15: a write that follows a large one ends with SUCCESS and the result of another call,
# although no node applies it. No node restarts, and no message is lost.
#
# ResizableFile.write doubles the journal only once, and raises IndexError if the entry still does not
# fit. The library's thread logs that and continues. A compaction clears the journal and adds the
# remaining entries again, so the same error drops all entries after the large one. The leader then
# reuses their indexes in the same term, and their callers get the results of the new entries.
#
# The IndexError was reported earlier, with a proposed fix: https://github.com/bakwc/PySyncObj/pull/199
#
# Seen:
#   after 100 bytes: append('a') returns 'appended a', the nodes have [['a', 'b'], ['a', 'b'], ['a', 'b']]
#   after 30000 bytes: append('a') returns 'appended b', the nodes have [['b'], ['b'], ['b']]
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable python3-pysyncobj=0.3.15-1
cat >"$work/main.py" <<'PYTHON'
import contextlib, sys, time
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated


class Store(SyncObj):
    def __init__(self, address, cluster):
        conf = SyncObjConf(autoTick=False, bindAddress=address, connectionRetryTime=0.1,
                           appendEntriesPeriod=0.5, raftMinTimeout=2, raftMaxTimeout=3,
                           journalFile=f"{address}.journal", fullDumpFile=f"{address}.dump")
        super().__init__(address, cluster, conf)
        self.items = []

    @replicated
    def upload(self, data):
        self.data = data

    @replicated
    def append(self, item):
        self.items.append(item)
        return f"appended {item}"


def run(nodes, until):
    """Lets the nodes work until the condition holds."""
    deadline = time.monotonic() + 60
    while not until():
        if time.monotonic() > deadline:
            sys.exit("timed out")
        for node in nodes:
            with contextlib.suppress(IndexError):  # as in SyncObj._autoTickThread
                node.doTick(0.005)


def trial(port, size):
    cluster = [f"127.0.0.1:{port + i}" for i in range(3)]
    nodes = [Store(address, cluster) for address in cluster]
    run(nodes, lambda: all(node.raftLastApplied > 1 for node in nodes))
    leader = next(node for node in nodes if node.getStatus()["leader"] == node.selfNode)
    leader.upload("x")
    run(nodes, lambda: hasattr(leader, "data"))

    # The compaction ends before the leader next sends its entries.
    answers = []
    leader.upload("x" * size)
    leader.append("a", callback=lambda *answer: answers.append(answer))
    leader.forceLogCompaction()
    pause = time.monotonic() + 0.3
    run(nodes, lambda: time.monotonic() > pause)
    leader.append("b")
    run(nodes, lambda: answers and all("b" in node.items for node in nodes))

    result, error = answers[0]
    if error != FAIL_REASON.SUCCESS:
        sys.exit(f"the call failed with the reason {error}")
    items = [node.items for node in nodes]
    print(f"after {size} bytes: append('a') returns {result!r}, the nodes have {items}")
    for node in nodes:
        node.destroy()
    return result, items


control, test = trial(24360, 100), trial(24370, 30000)
sys.exit(control != ("appended a", [["a", "b"]] * 3) or test != ("appended b", [["b"]] * 3))
PYTHON
in_debian python3 main.py
