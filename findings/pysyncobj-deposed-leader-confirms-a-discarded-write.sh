#!/usr/bin/env bash
# PySyncObj 0.3.15: a write ends with SUCCESS, although it was never committed and no node keeps it.
#
# A follower advances its commit index after every append_entries message that it does not reject.
# That includes the pieces of a snapshot, which say nothing about the follower's log. If the snapshot
# takes more than one tick to arrive, a deposed leader applies its own uncommitted entries, and reports
# success to their callers. The complete snapshot then erases them. See the end of the branch for
# append_entries in SyncObj.__onMessageReceived.
#
# Here the leader is cut off with one pending write, while its successor compacts the log. The state
# has 600 kB. No node restarts. In the control, the successor does not compact its log.
#
# Seen:
#   without compaction: the write ends with DISCARDED, the nodes have [None, None, None]
#   with compaction: the write ends with SUCCESS, the nodes have [None, None, None]
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable python3-pysyncobj=0.3.15-1
cat >"$work/main.py" <<'PYTHON'
import os, sys, time
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
from pysyncobj.transport import TCPTransport

isolated = set()


class Network(TCPTransport):
    def send(self, node, message):
        return not {node, self._selfNode} & isolated and super().send(node, message)


class Store(SyncObj):
    def __init__(self, address, cluster):
        conf = SyncObjConf(autoTick=False, bindAddress=address, connectionRetryTime=0.1)
        super().__init__(address, cluster, conf, transportClass=Network)
        self.data = {}

    @replicated
    def put(self, key, value):
        self.data[key] = value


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


def trial(port, compact):
    cluster = [f"127.0.0.1:{port + i}" for i in range(3)]
    nodes = [Store(address, cluster) for address in cluster]
    old = elect(nodes)
    for i in range(20):
        call(nodes, old.put, i, os.urandom(30000))

    isolated.add(old.selfNode)
    answers = []
    old.put("key", "value", callback=lambda _, error: answers.append(error))
    others = [node for node in nodes if node is not old]
    new = elect(others)
    for i in range(3):
        call(nodes, new.put, "other", i)
    if compact:
        new.forceLogCompaction()
        run(nodes, lambda: new.getStatus()["log_len"] == 2)

    isolated.clear()
    run(nodes, lambda: answers and all(node.data.get("other") == 2 for node in nodes))
    answer = next(name for name, code in vars(FAIL_REASON).items() if code == answers[0])
    values = [node.data.get("key") for node in nodes]
    print(f"{'with' if compact else 'without'} compaction: the write ends with {answer}, the nodes have {values}")
    for node in nodes:
        node.destroy()
    return answer, values


control, test = trial(24310, compact=False), trial(24320, compact=True)
sys.exit(control != ("DISCARDED", [None] * 3) or test != ("SUCCESS", [None] * 3))
PYTHON
in_debian python3 main.py
