#!/usr/bin/env bash
# Redis 7.0.15: during CLUSTER FAILOVER without FORCE or TAKEOVER, the former master returns an old value
# although the new master has acknowledged a later write. No node fails, and no message is lost.
#
# The page of the command states that the master stops processing the queries of clients, and that they
# move to the new master atomically. The master pauses only writes, however. It serves reads until a
# message on the cluster bus notifies it of its successor, which accepts writes from its election on.
#
# Here the bus has a latency of 300 ms, which only widens that window. The client does not send READONLY.
# Newer releases were not tried. https://github.com/redis/redis/issues/10985 mentions that only writes are
# paused, but not the stale reads.
#
# The script needs Python 3, and Debian 12 with the libraries on which redis-tools depends.
#
# Seen:
#   the new master: SET b new returns "+OK"
#   the former master, right after that: GET b returns "old"
#   the former master, once it is a replica: GET b returns "-MOVED 3300 127.0.0.1:7824"
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
chmod 755 "$work"
cd "$work"
apt-get download -qq "redis-tools=5:7.0.15-1~deb12u10"
dpkg -x redis-tools*.deb root
cp root/usr/bin/redis-check-rdb redis-server # Debian's server is a link to this program

for port in 7821 7822 7823 7824; do
	mkdir $port
	./redis-server --port $port --bind 127.0.0.1 --dir $port --cluster-enabled yes \
		--cluster-announce-bus-port $((port + 20000)) >/dev/null &
done

cat >main.py <<'PYTHON'
import asyncio, os, sys

MASTERS, REPLICA = [7821, 7822, 7823], 7824
LATENCY = 0.3


async def forward(reader, writer):
    """Copies a stream, and delays each part by LATENCY."""
    loop = asyncio.get_running_loop()
    while data := await reader.read(1 << 16):
        loop.call_later(LATENCY, writer.write, data)
    loop.call_later(LATENCY, writer.close)


async def delay_bus(port):
    """Connects the announced port of a node's bus to the real one."""

    async def serve(reader, writer):
        node_reader, node_writer = await asyncio.open_connection("127.0.0.1", port + 10000)
        await asyncio.gather(forward(reader, node_writer), forward(node_reader, writer), return_exceptions=True)

    return await asyncio.start_server(serve, "127.0.0.1", port + 20000)


async def call(port, command):
    """Returns the content of a bulk reply, or the first line of any other."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(command.encode() + b"\r\n")
    reply = (await reader.readline()).strip()
    if reply.startswith(b"$") and reply != b"$-1":
        reply = await reader.readexactly(int(reply[1:]))
    writer.close()
    return reply.decode()


async def until(text, port, command):
    """Repeats a command until its reply contains a text."""
    for _ in range(6000):
        try:
            if text in await call(port, command):
                return
        except OSError:
            pass  # the node is starting
        await asyncio.sleep(0.01)
    sys.exit(f"timed out: {command}")


async def main():
    master = MASTERS[0]
    for port in MASTERS + [REPLICA]:
        await until("PONG", port, "PING")
        await delay_bus(port)
    for epoch, (port, slots) in enumerate(zip(MASTERS, ["0 5460", "5461 10922", "10923 16383"]), start=1):
        await until("OK", port, f"CLUSTER ADDSLOTSRANGE {slots}")
        await until("OK", port, f"CLUSTER SET-CONFIG-EPOCH {epoch}")
    for port in MASTERS[1:] + [REPLICA]:
        await until("OK", master, f"CLUSTER MEET 127.0.0.1 {port} {port + 20000}")
    await until("OK", REPLICA, "CLUSTER REPLICATE " + await call(master, "CLUSTER MYID"))
    for port in MASTERS + [REPLICA]:
        await until("cluster_state:ok", port, "CLUSTER INFO")
        await until("slave", port, "CLUSTER NODES")
    await until("OK", master, "SET b old")  # the slot of b is 3300
    await until("db0:keys=1", REPLICA, "INFO keyspace")

    await until("OK", REPLICA, "CLUSTER FAILOVER")
    await until("role:master", REPLICA, "INFO replication")
    written = await call(REPLICA, "SET b new")
    early = await call(master, "GET b")
    await until("role:slave", master, "INFO replication")
    late = await call(master, "GET b")
    print(f'the new master: SET b new returns "{written}"')
    print(f'the former master, right after that: GET b returns "{early}"')
    print(f'the former master, once it is a replica: GET b returns "{late}"')
    is_stale = written == "+OK" and early == "old" and late.startswith("-MOVED")
    os._exit(0 if is_stale else 1)  # an orderly end would cancel the proxies, which then log errors


asyncio.run(main())
PYTHON
python3 -u main.py
