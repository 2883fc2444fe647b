"""The functions of TestInitClient. A connection is whether its node is the leader."""

import signal
import sys

from ordeal_client import Compacted, Rejected, serve

data = {}


def put(leader, key, value):
    if key == "broken" and not leader:
        raise ConnectionResetError
    if key == "rejected" or not leader:
        raise Rejected
    data[key] = value.encode()


def watch(conn, key, after, limit):
    raise Compacted


def fail(*_):
    raise ConnectionResetError


serve({
    "connect": lambda host, port: sys.argv[1].endswith(f":{port}"),
    "get": lambda conn, key: data.get(key),
    "put": put,
    "delete": lambda conn, key: signal.pause(),
    "concat": lambda conn, key, suffix: data.update({key: data.get(key, "") + suffix}),
    "increment": lambda conn, key: data.update({key: "1"}),
    "call": lambda conn, name, args: {name: args},
    "enqueue": put,
    "take": lambda conn, queue, ttl: (data[queue], 1) if queue in data else None,
    "ack": lambda conn, queue, receipt: None,
    "append": lambda conn, stream, value: len(value),
    "read": lambda conn, stream, after, limit: [(after + limit, stream)],
    "change": fail,
    "watch": watch,
    "lock": lambda conn, name, ttl: ttl,
    "renew": fail,
    "unlock": fail,
    "begin": lambda conn, keys: [data.get(key) for key in keys],
    "commit": lambda conn, writes: data.update(writes),
})
