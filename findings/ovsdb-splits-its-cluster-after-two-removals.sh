#!/usr/bin/env bash
# Open vSwitch 4.0.0: a cluster of four ovsdb-servers splits into two clusters that both commit writes, if
# an administrator asks two successive leaders to remove a server while the network is partitioned.
#
# Raft may change one member at a time only if a new leader first commits an entry of its own term.
# raft_run_reconfigure() checks only that its own log has no uncommitted configuration. So an isolated
# leader can hold one configuration of three servers while its successor commits another, and their
# majorities need not overlap. A cluster of three has four servers while one of them is being replaced.
# The rule is from https://groups.google.com/g/raft-dev/c/t4xj6dJTP6E.
#
# Here, all links pass through proxies, which only delay messages. The second partition begins right after
# the election. In the control, it begins once the first entry of the new leader has reached its followers.
#
# The script needs root and mmdebstrap.
#
# Seen:
#   partition after the first entry: the free lock was acquired by ['new leader']
#   partition before the first entry: the free lock was acquired by ['new leader', 'old leader']
# Exit code 0 as long as that happens.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable openvswitch-common=4.0.0-2+b1 python3

cat >"$work/main.py" <<'EOF'
import atexit, contextlib, json, os, socket, subprocess, threading, time

with open("schema", "w") as f:
    json.dump({"name": "db", "tables": {"lock": {"columns": {"owner": {"type": "string"}}}}}, f)
SERVERS = {0, 1, 2, 3}


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def wait_for(condition):
    for _ in range(3000):
        with contextlib.suppress(OSError, ValueError, TypeError):
            if condition():
                return
        time.sleep(0.02)
    raise TimeoutError


class Cluster:
    def __init__(self, name):
        self.dirs = [os.path.abspath(f"{name}{s}") for s in SERVERS]
        self.side = set()  # one side of the partition
        self.on_append = lambda sender: None
        for s in SERVERS:
            # Addresses are relative to a server's own directory, where the other servers are proxies.
            os.mkdir(self.dirs[s])
            for peer in SERVERS - {s}:
                listener = socket.socket(socket.AF_UNIX)
                listener.bind(f"{self.dirs[s]}/raft{peer}")
                listener.listen()
                spawn(self.proxy, listener, s, peer)
            file = f"{self.dirs[s]}/db"
            how = ["join-cluster", file, "db", f"unix:raft{s}", "unix:raft0"] if s else ["create-cluster", file, "schema", "unix:raft0"]
            subprocess.run(["ovsdb-tool", *how], check=True)
            command = ["ovsdb-server", "-voff", "--remote=punix:clients", "--unixctl=control", file]
            atexit.register(subprocess.Popen(command, env={**os.environ, "OVS_RUNDIR": self.dirs[s]}).kill)
            wait_for(lambda: self.has(s, "Status: cluster member"))

    def proxy(self, listener, s, peer):
        while True:
            a, b = listener.accept()[0], socket.socket(socket.AF_UNIX)
            with contextlib.suppress(OSError):
                b.connect(f"{self.dirs[peer]}/raft{peer}")
            spawn(self.forward, a, b, s, peer)
            spawn(self.forward, b, a, peer, s)

    def forward(self, source, sink, sender, receiver):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if b'"append_request"' in data:
                    self.on_append(sender)
                while (sender in self.side) != (receiver in self.side):
                    time.sleep(0.05)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def call(self, s, port, method, *params):
        with socket.socket(socket.AF_UNIX) as c:
            c.settimeout(20)
            c.connect(f"{self.dirs[s]}/{port}")
            c.sendall(json.dumps({"id": 1, "method": method, "params": params}).encode())
            while (reply := json.loads(c.recv(65536))).get("method") == "echo":
                c.sendall(json.dumps({"id": reply["id"], "result": [], "error": None}).encode())
            return reply.get("result")

    def has(self, s, text):
        return text in self.call(s, "control", "cluster/status", "db")

    def kick(self, leader, s):
        assert self.call(leader, "control", "cluster/kick", "db", f"unix:raft{s}") == "started removal"

    def acquire(self, s, owner):
        is_free = {"op": "wait", "table": "lock", "where": [], "columns": ["owner"], "until": "==", "rows": [], "timeout": 0}
        take = {"op": "insert", "table": "lock", "row": {"owner": owner}}
        try:
            return all(r is not None and "error" not in r for r in self.call(s, "clients", "transact", "db", is_free, take))
        except TimeoutError:
            return False


def trial(when):
    c = Cluster(when)
    time.sleep(3)
    old = next(s for s in SERVERS if c.has(s, "Role: leader"))
    removed = min(SERVERS - {old})
    elected = []

    def on_append(sender):
        if sender != old and not elected:
            # The old leader gets the company of a server that belongs to its own configuration.
            side = {old, min(SERVERS - {old, removed, sender})}
            if when == "before":
                c.side = side
            elected.append((sender, side))

    c.on_append = on_append
    c.side = {old}
    c.kick(old, removed)  # stays in the log of the isolated leader
    wait_for(lambda: elected)
    new, side = elected[0]
    if when == "after":
        time.sleep(0.5)
        c.side = side
    c.kick(new, old)
    time.sleep(8)  # for an election on the side of the old leader
    owners = [name for s, name in ((new, "new leader"), (old, "old leader")) if c.acquire(s, name)]
    print(f"partition {when} the first entry: the free lock was acquired by {owners}")
    return owners


assert trial("after") == ["new leader"]
assert trial("before") == ["new leader", "old leader"]
EOF
in_debian python3 main.py
