#!/usr/bin/env bash
# Open vSwitch 4.0.0: a clustered ovsdb-server applies one transaction twice, although the client sends it
# once, over a connection that never drops. With a prerequisite, the transaction is applied once, but the
# client is told that the prerequisite has failed and the transaction was aborted.
#
# ovsdb(7) promises linearizable writes, and allows duplicates only after a dropped connection. But a Raft
# command that may still be committed ends with an error after two election timers, and also when the leader
# shuts down cleanly. ovsdb_trigger_try() takes every such "cluster error" to mean that nothing was written,
# and executes the request again on the newer data. Here, the client talks to a follower.
#
# The script needs root and mmdebstrap.
#
# Seen:
#   add 1, short pause: success, and the counter is 1
#   add 1, long pause: success, and the counter is 2
#   add 1, leader exits: success, and the counter is 2
#   add 1 if it is 0, short pause: success, and the counter is 1
#   add 1 if it is 0, long pause: aborted by the prerequisite, and the counter is 1
#   add 1 if it is 0, leader exits: aborted by the prerequisite, and the counter is 1
# Exit code 0 as long as that happens.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable openvswitch-common=4.0.0-2+b1 python3

cat >"$work/main.py" <<'EOF'
import atexit, json, os, signal, socket, subprocess, time

os.environ["OVS_RUNDIR"] = os.getcwd()
with open("schema", "w") as f:
    json.dump({"name": "db", "tables": {"t": {"columns": {"n": {"type": "integer"}}}}}, f)


class Client:
    def __init__(self, server):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(60)
        self.socket.connect(f"{server}.sock")

    def send(self, *operations, db="db"):
        self.socket.sendall(json.dumps({"id": 1, "method": "transact", "params": [db, *operations]}).encode())
        return self

    def reply(self):
        return json.loads(self.socket.recv(65536))["result"]


def status(server):
    query = {"op": "select", "table": "Database", "where": [["name", "==", "db"]], "columns": ["connected", "leader"]}
    try:
        return Client(server).send(query, db="_Server").reply()[0]["rows"][0]
    except (OSError, ValueError, IndexError):
        return {"connected": False, "leader": False}


def await_leader():
    for _ in range(600):
        states = [status(s) for s in range(3)]
        leaders = [s for s in range(3) if states[s]["leader"]]
        if all(s["connected"] for s in states) and len(leaders) == 1:
            return leaders[0]
        time.sleep(0.1)
    raise TimeoutError("no leader")


servers = {}


def start(s):
    servers[s] = subprocess.Popen(["ovsdb-server", "-voff", f"--remote=punix:{s}.sock", f"--unixctl={s}.ctl", f"{s}.db"])
    atexit.register(servers[s].kill)


def tell(which, number, then_wait=0.1):
    for s in which:
        servers[s].send_signal(number)
    time.sleep(then_wait)


for s in range(3):
    how = ["join-cluster", f"{s}.db", "db", f"unix:{s}.raft"] if s else ["create-cluster", "0.db", "schema"]
    subprocess.run(["ovsdb-tool", *how, "unix:0.raft"], check=True)
    start(s)

counter = {"table": "t", "where": []}
add = {"op": "mutate", **counter, "mutations": [["n", "+=", 1]]}
is_zero = {"op": "wait", **counter, "columns": ["n"], "until": "==", "rows": [{"n": 0}], "timeout": 0}


def attempt(operations, event):
    leader = await_leader()
    follower, third = (leader + 1) % 3, (leader + 2) % 3
    client = Client(follower)
    client.send({"op": "delete", **counter}, {"op": "insert", "table": "t", "row": {"n": 0}}).reply()
    time.sleep(1)

    tell([leader, third], signal.SIGSTOP)
    client.send(*operations)
    time.sleep(3 if event == "long pause" else 0.1)
    if event == "leader exits":
        # These brief pauses only make sure that the exit comes between the append and the commit.
        tell([follower], signal.SIGSTOP)
        tell([leader], signal.SIGCONT)
        subprocess.run(["ovs-appctl", "-t", os.path.abspath(f"{leader}.ctl"), "exit"], check=True)
        servers[leader].wait()
        start(leader)
    tell(range(3), signal.SIGCONT)

    error = client.reply()[0].get("error")
    n = client.send({"op": "select", **counter, "columns": ["n"]}).reply()[0]["rows"][0]["n"]
    time.sleep(3)
    return error, n


seen = []
for name, operations in ("add 1", [add]), ("add 1 if it is 0", [is_zero, add]):
    for event in "short pause", "long pause", "leader exits":
        # The outcome of an exit depends on the timing.
        for _ in range(10 if event == "leader exits" else 1):
            error, n = attempt(operations, event)
            if (error, n) != (None, 1):
                break
        print(f"{name}, {event}: {'aborted by the prerequisite' if error else 'success'}, and the counter is {n}")
        seen.append((error, n))
assert seen == [(None, 1), (None, 2), (None, 2), (None, 1), ("timed out", 1), ("timed out", 1)]
EOF
in_debian python3 main.py
