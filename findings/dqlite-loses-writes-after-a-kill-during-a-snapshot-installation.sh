#!/usr/bin/env bash
# dqlite 1.18.7: a follower that was killed while it installed a snapshot discards acknowledged log entries
# after its next kill. The cluster can then lose committed writes.
#
# A follower first stores the snapshot, and then deletes its old segments. If it dies in between, its next
# start ignores those segments, but leaves them on the disk (uvFilterSegments in src/raft/uv.c). New entries
# go to an open segment, which does not record its first index. After another kill, the start takes them
# for the continuation of the old segments, and renames their file accordingly. The log then ends before the
# snapshot, and is discarded as a whole. The danger ends with the follower's next snapshot. The main branch
# of June 2026 has the same code. So does libraft 0.22.1, with which cowsql 1.15.9 loses the write too.
# https://github.com/canonical/raft/issues/373 describes a related case.
#
# The script lets strace kill the follower at the first deletion. It takes a snapshot every 64 entries, only
# to shorten the wait. It needs root.
#
# Seen:
#   completed installation: the acknowledged write is present
#   interrupted installation: the acknowledged write is missing
# Exit code 0 as long as that happens.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable libdqlite0=1.18.7-1 python3 strace

cat >"$work/show.py" <<'EOF'
import ctypes, glob, os, signal, socket, struct, subprocess, sys, tempfile, time

LEADER, OPEN, EXEC, ADD, ASSIGN = 0, 3, 8, 12, 13  # requests of the wire protocol
VOTER = 0
running = {}


def address(n):
    return f"127.0.0.1:{7850 + n}"


def serve(n, directory):
    lib, node, own = ctypes.CDLL("libdqlite.so.0"), ctypes.c_void_p(), address(n).encode()
    sys.exit(
        lib.dqlite_node_create(ctypes.c_uint64(n), own, directory.encode(), ctypes.byref(node))
        or lib.dqlite_node_set_bind_address(node, own)
        or lib.dqlite_node_set_network_latency_ms(node, 100)
        or lib.dqlite_node_set_snapshot_params(node, 64, 64)
        or lib.dqlite_node_start(node)
        or signal.pause()
    )


def command(n):
    os.makedirs(f"{data}/{n}", exist_ok=True)
    return [sys.executable, __file__, str(n), f"{data}/{n}"]


def start(*nodes):
    for n in nodes:
        running[n] = subprocess.Popen(command(n))
        assert wait(lambda: call(n, (LEADER, 0)))


def kill(*nodes):
    for n in nodes:
        running[n].kill()
        running.pop(n).wait()


def encode(field):
    if isinstance(field, int):
        return struct.pack("<Q", field)
    return field.encode() + bytes(8 - len(field) % 8)


def call(n, *requests):
    """Sends requests on a new connection, and returns the body of the last response."""
    with socket.create_connection(("127.0.0.1", 7850 + n), 30) as s, s.makefile("rb") as responses:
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


def leader(seconds=60):
    return wait(lambda: next((n for n in running if call(n, (LEADER, 0))[:8] == encode(n)), None), seconds)


def execute(sql):
    """Returns the number of changed rows."""
    return struct.unpack("<QQ", call(leader(), (OPEN, "db", 0, ""), (EXEC, 0, sql)))[1]


def write(count):
    for _ in range(count):
        execute("INSERT INTO t VALUES ('filler')")


if len(sys.argv) > 1:
    serve(int(sys.argv[1]), sys.argv[2])

for installation in "completed", "interrupted":
    data = os.path.abspath(tempfile.mkdtemp(dir="."))
    start(1, 2, 3)
    for n in 2, 3:
        call(leader(), (ADD, n, address(n)))
        call(leader(), (ASSIGN, n, VOTER))
    execute("CREATE TABLE t (v)")
    kill(3)
    write(200)  # node 3 now needs a snapshot
    time.sleep(2)

    if installation == "interrupted":
        segments = [f"-P{data}/3/{1:016}-{end:016}" for end in range(1, 64)]
        strace = ["strace", "-f", "-o/dev/null", "--inject=unlink,unlinkat:signal=KILL"]
        subprocess.run(strace + segments + command(3), timeout=120)
    start(3)
    assert wait(lambda: glob.glob(f"{data}/3/snapshot-*[0-9]"))
    time.sleep(5)

    old = leader()
    other = 3 - old
    kill(other)
    execute("INSERT INTO t VALUES ('precious')")  # the leader and node 3 have it on their disks
    kill(old, 3)
    start(other, 3)
    found = execute("DELETE FROM t WHERE v = 'precious'")
    print(f"{installation} installation: the acknowledged write is", "present" if found else "missing")
    kill(other, 3)
EOF
in_debian python3 -u show.py | tee "$work/output"
grep -q '^completed .* present$' "$work/output"
grep -q '^interrupted .* missing$' "$work/output"
