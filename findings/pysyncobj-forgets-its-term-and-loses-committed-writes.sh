#!/usr/bin/env bash
# PySyncObj 0.3.15: after an orderly restart, a node with an outdated log wins an election, and
# overwrites a committed write.
#
# The journal keeps the entries, but not the current term, which is 0 after each start. New entries
# can therefore have a lower term than older ones. A node that has missed them seems to have the most
# recent log, and gets the votes of the nodes that have them.
#
# Reported earlier, with a proposed fix: https://github.com/bakwc/PySyncObj/pull/202
#
# Seen:
#   nodes [0, 1, 2] in term 5: ['first']
#   nodes [0, 1] in term 1: ['first', 'second']
#   nodes [0, 1, 2] in term 1: ['first', 'third']
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable python3-pysyncobj=0.3.15-1
cat >"$work/main.py" <<'PYTHON'
import sys, time
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated


class Store(SyncObj):
    def __init__(self, address, cluster, eager):
        timeout = 0.5 if eager else 30  # decides who campaigns
        conf = SyncObjConf(autoTick=False, bindAddress=address, connectionRetryTime=0.1,
                           raftMinTimeout=timeout, raftMaxTimeout=timeout + 0.1, connectionTimeout=60,
                           journalFile=f"{address}.journal", fullDumpFile=f"{address}.dump")
        super().__init__(address, cluster, conf)
        self.items = []

    @replicated
    def append(self, item):
        self.items.append(item)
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


def session(cluster, members, item, term=1):
    """Starts the members, appends the item in that term or a later one, and stops them."""
    nodes = [Store(cluster[i], cluster, eager=i == members[0]) for i in members]
    run(nodes, lambda: all(node.hasQuorum for node in nodes))
    run(nodes[:1], lambda: nodes[0].raftCurrentTerm >= term)  # the others are slow to vote
    leader = elect(nodes)
    items = call(nodes, leader.append, item)
    run(nodes, lambda: all(item in node.items for node in nodes))
    print(f"nodes {sorted(members)} in term {leader.raftCurrentTerm}: {items}")
    for node in nodes:
        node.destroy()
    return items


cluster = [f"127.0.0.1:{24350 + i}" for i in range(3)]
session(cluster, [0, 1, 2], "first", term=5)
session(cluster, [0, 1], "second")
sys.exit(session(cluster, [2, 0, 1], "third") != ["first", "third"])
PYTHON
in_debian python3 main.py
