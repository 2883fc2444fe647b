#!/usr/bin/env bash
# cowsql 1.15.9 with libraft 0.22.1: a node that was down during a membership change later returns to the
# old list of members. Two of five nodes then elect a leader and acknowledge a write, which is lost.
#
# If a follower receives several entries in one message, replicationAppend (replication.c of libraft)
# records a configuration among them under the index of the message's first new entry. When the
# configuration is committed, its index does not match, so the follower never regards it as committed. Its
# snapshots therefore keep the previous configuration, which takes effect at the first restart after the
# entry has left the log. The main branch of December 2025 has the same code.
#
# The script takes a snapshot every 64 entries, only to shorten the wait. It needs root.
#
# Seen:
#   node 3 was up during the change: after a restart, its voters are [1, 2, 3, 4, 5]
#     nodes 2 and 3 alone: no leader
#   node 3 was down during the change: after a restart, its voters are [1, 2, 3]
#     nodes 2 and 3 alone: a write is acknowledged
#     nodes 1, 4 and 5 alone: that write is missing
# Exit code 0 as long as that happens.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable libcowsql0=1.15.9-2 libraft0=0.22.1-1+b2 python3

cat >"$work/show.py" <<'EOF'
import ctypes, os, signal, socket, struct, tempfile, time

LEADER, OPEN, EXEC, ADD, ASSIGN, CLUSTER = 0, 3, 8, 12, 13, 16  # requests of the wire protocol
VOTER = 0
pids = {}


def address(n):
    return f"127.0.0.1:{7840 + n}"


def start(*nodes):
    for n in nodes:
        os.makedirs(f"{data}/{n}", exist_ok=True)
        pids[n] = os.fork()
        if pids[n] == 0:
            lib, node, own = ctypes.CDLL("libcowsql.so.0"), ctypes.c_void_p(), address(n).encode()
            os._exit(
                lib.cowsql_node_create(ctypes.c_uint64(n), own, f"{data}/{n}".encode(), ctypes.byref(node))
                or lib.cowsql_node_set_bind_address(node, own)
                or lib.cowsql_node_set_network_latency_ms(node, 100)
                or lib.cowsql_node_set_snapshot_params(node, 64, 64)
                or lib.cowsql_node_start(node)
                or signal.pause()
            )
        assert wait(lambda: voters(n) is not None)


def kill(*nodes):
    for n in nodes:
        os.kill(pids[n], signal.SIGKILL)
        os.waitpid(pids.pop(n), 0)


def encode(field):
    if isinstance(field, int):
        return struct.pack("<Q", field)
    return field.encode() + bytes(8 - len(field) % 8)


def call(n, *requests):
    """Sends requests on a new connection, and returns the body of the last response."""
    with socket.create_connection(("127.0.0.1", 7840 + n), 30) as s, s.makefile("rb") as responses:
        s.sendall(encode(1))
        for kind, *fields in requests:
            body = b"".join(map(encode, fields))
            s.sendall(struct.pack("<IB3x", len(body) // 8, kind) + body)
            words, kind = struct.unpack("<IB3x", responses.read(8))
            body = responses.read(8 * words)
            if kind == 0:
                raise OSError(body[8:].rstrip(b"\0").decode())
        return body


def wait(condition, seconds=60):
    end = time.time() + seconds
    while time.time() < end:
        try:
            if result := condition():
                return result
        except OSError:
            pass
        time.sleep(0.1)


def voters(n):
    return [m for m, role in struct.iter_unpack("<Q16xQ", call(n, (CLUSTER, 1))[8:]) if role == VOTER]


def leader(seconds=60):
    return wait(lambda: next((n for n in pids if call(n, (LEADER, 0))[:8] == encode(n)), None), seconds)


def execute(sql):
    """Returns the number of changed rows."""
    return struct.unpack("<QQ", call(leader(), (OPEN, "db", 0, ""), (EXEC, 0, sql)))[1]


def write(count):
    for _ in range(count):
        execute("INSERT INTO t VALUES ('filler')")


def join(*nodes):
    for n in nodes:
        start(n)
        call(leader(), (ADD, n, address(n)))
        call(leader(), (ASSIGN, n, VOTER))


for state in "up", "down":
    data = tempfile.mkdtemp(dir=".")
    start(1)
    join(2, 3)
    execute("CREATE TABLE t (v)")
    write(70)
    if state == "down":
        kill(3)
    write(10)
    join(4, 5)
    if state == "down":
        time.sleep(3)  # so that all messages that wait for node 3 hold the whole change
        start(3)
    assert wait(lambda: voters(3) == [1, 2, 3, 4, 5])
    write(200)
    time.sleep(2)
    kill(3)
    start(3)
    time.sleep(3)
    print(f"node 3 was {state} during the change: after a restart, its voters are {voters(3)}")

    kill(1, 4, 5)
    if leader(15):
        execute("INSERT INTO t VALUES ('precious')")
        print("  nodes 2 and 3 alone: a write is acknowledged")
        kill(2, 3)
        start(1, 4, 5)
        write(1)
        found = execute("DELETE FROM t WHERE v = 'precious'")
        print("  nodes 1, 4 and 5 alone: that write is", "present" if found else "missing")
    else:
        print("  nodes 2 and 3 alone: no leader")
    kill(*list(pids))
EOF
in_debian python3 -u show.py | tee "$work/output"
grep -q 'alone: no leader$' "$work/output"
grep -q 'that write is missing$' "$work/output"
