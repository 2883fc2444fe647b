"""The functions of TestInitClient. A connection is whether its node is a leader.

The second argument is a leader that the first one does not list, or "cluster".
"""

import signal
import sys

from ordeal_client import Compacted, Rejected, serve

data = {}


def put(leader, key, value):
    if key == "broken" and not leader:
        raise ConnectionResetError
    if key == "redirected" and not leader:
        raise Rejected(node=sys.argv[2])
    if key == "circle":
        raise Rejected(node=sys.argv[2])
    if key == "rejected" or not leader:
        raise Rejected
    data[key] = value.encode()


def watch(conn, key, after, limit):
    raise Compacted


def fail(*_):
    raise ConnectionResetError


def command(leader, keys, suffix):
    if suffix is None:
        return [data.get(key) for key in keys]
    if keys[0] == "rejected":
        raise Rejected
    data[keys[0]] = data.get(keys[0], "") + suffix


def pipeline(leader, commands):
    for keys, suffix in commands:
        try:
            yield command(leader, keys, suffix)
        except Rejected as err:
            yield err


def connect(host, port):
    return sys.argv[1].endswith(f":{port}") or sys.argv[2].endswith(f":{port}")


def connect_cluster(addresses):
    data["connects"] = data.get("connects", "") + "+"
    return True


serve({
    **({"connect_cluster": connect_cluster} if sys.argv[2] == "cluster" else {"connect": connect}),
    "scan": lambda conn, start, end, limit, reverse: [(start, f"{end} {limit} {reverse}".lower())],
    "pipeline": lambda conn, commands: list(pipeline(conn, commands)),
    "concurrent": command,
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
