"""The part of a client for `ordeal test` that needs no changes.

A client defines connect(host, port), and any of these groups of functions. Each group enables a
workload. ttl is in seconds. Queues, streams and locks must be created on first use.

get(conn, key)                  returns the value, or None
put(conn, key, value)
delete(conn, key)               optional
cas(conn, key, expect, value)   optional; returns whether the key held expect (None: absent)
concat(conn, key, suffix)       optional; appends to the value in one request (absent: empty)
increment(conn, key)            optional; adds 1 to the decimal value in one request (absent: 0)

enqueue(conn, queue, value)     waits for the server's confirmation
take(conn, queue, ttl)          returns (value, receipt), or None. Without an ack, the message must
                                return after ttl, or when the connection closes
ack(conn, queue, receipt)       returns True if the server has confirmed it
release(conn, queue, receipt)   optional; returns the message to the queue
backlog(conn, queue)            optional; returns the number of messages, including those in flight

append(conn, stream, value)       returns the offset, which is 1 or more
read(conn, stream, after, limit)  returns a list of (offset, value)

change(conn, key, value)        returns the revision, which is 1 or more
watch(conn, key, after, limit)  returns a list of (revision, value), or raises Compacted

lock(conn, name, ttl)           returns a fencing token or 0, and raises an exception if it is taken.
                                The lock must last for ttl, even if the connection closes
renew(conn, name, ttl)          raises an exception unless this client has held the lock throughout
unlock(conn, name)

begin(conn, keys)               starts a transaction, and returns the values of the keys; needs get
commit(conn, writes)            writes a dict, which may be empty; raises Rejected for a conflict

call(conn, name, args)          performs "call: NAME ARGS..." for the operations and views of
                                ordeal.yaml, and is never tried on another node. For a view, it
                                returns text, a dict or a list

close(conn)                     optional; the default is conn.close()
"""

import contextlib
import json
import signal
import socket
import sys


class Rejected(Exception):
    """The request had no effect and never will. The next node is tried."""


class Compacted(Exception):
    """The server no longer has the next change of a watch."""


class Timeout(BaseException):
    """Interrupts a late call. It is not an Exception, which a library might catch and retry."""


# The fields of a request that each function receives after conn.
ARGUMENTS = {
    "get": ["key"],
    "put": ["key", "value"],
    "delete": ["key"],
    "cas": ["key", "expect", "value"],
    "concat": ["key", "value"],
    "increment": ["key"],
    "enqueue": ["key", "value"],
    "take": ["key", "ttl"],
    "ack": ["key", "receipt"],
    "release": ["key", "receipt"],
    "backlog": ["key"],
    "append": ["key", "value"],
    "read": ["key", "after", "limit"],
    "change": ["key", "value"],
    "watch": ["key", "after", "limit"],
    "lock": ["key", "ttl"],
    "renew": ["key", "ttl"],
    "unlock": ["key"],
    "begin": ["keys"],
    "commit": ["writes"],
    "call": ["key", "args"],
}

# Mistakes in the client, which end the test so that they are not blamed on the server.
MISTAKES = (NameError, ImportError, NotImplementedError)

# The time that closing a connection may take, in seconds.
CLOSE_TIMEOUT = 0.2


@contextlib.contextmanager
def time_limit(seconds):
    """Raises Timeout in a block that takes longer."""

    def interrupt(*_):
        raise Timeout

    signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def encode(op, result):
    """Returns the fields of the response for the result of a function."""
    kind = op["kind"]
    if kind == "take" and result is not None:
        return {"found": True, "read": result[0], "receipt": str(op["id"])}
    if kind in ("get", "take"):
        return {"found": result is not None, "read": result}
    if kind in ("read", "watch"):
        return {"records": [{"offset": offset, "value": value} for offset, value in result]}
    if kind == "ack":
        return {"confirmed": result is True}
    field = {
        "cas": "swapped",
        "backlog": "count",
        "append": "offset",
        "change": "offset",
        "lock": "fence",
        "begin": "values",
        "call": "result",
    }.get(kind)
    return {field: result} if field else {}


class Node:
    """The connection to one node, and the state that ends with it."""

    def __init__(self, address, functions):
        host, port = address.rsplit(":", 1)
        self.address = (host, int(port))
        self.functions = functions
        self.connected = False
        self.conn = None
        self.receipts = {}  # the client's receipts, by those that Ordeal was given
        self.in_transaction = False

    def connect(self):
        if not self.connected:
            # Many libraries connect lazily, and then hide whether a request was sent.
            socket.create_connection(self.address).close()
            self.conn = self.functions["connect"](*self.address)
            self.connected = True

    def close(self):
        if self.connected:
            with contextlib.suppress(Exception, Timeout), time_limit(CLOSE_TIMEOUT):
                self.functions.get("close", lambda conn: conn.close())(self.conn)
        self.connected = False
        self.conn = None
        self.receipts = {}
        self.in_transaction = False

    def accepts(self, op):
        """Reports whether the operation is valid on this connection."""
        if "receipt" in op:
            return op["receipt"] in self.receipts
        return op["kind"] != "commit" or self.in_transaction

    def call(self, op):
        """Calls the function of an operation, and returns the fields of the response."""
        kind = op["kind"]
        fields = {**op, "ttl": op.get("ttl_ms", 0) // 1000}
        fields["receipt"] = self.receipts.pop(op.get("receipt"), None)
        result = self.functions[kind](self.conn, *map(fields.get, ARGUMENTS[kind]))
        self.in_transaction = kind == "begin"
        if kind == "take" and result is not None:
            self.receipts[str(op["id"])] = result[1]
        return encode(op, result)


def perform(nodes, op):
    """Tries the nodes in order until one does not reject the operation, and returns the response."""
    if op["kind"] == "call":
        nodes = nodes[:1]
    errors = []
    busy = None  # the node that may have received the operation
    try:
        with time_limit(op["timeout_ms"] / 1000):
            for node in [node for node in nodes if node.accepts(op)]:
                try:
                    node.connect()
                except MISTAKES:
                    raise
                except Exception as err:
                    errors.append(repr(err))
                    if op.get("probe") and node is nodes[0]:
                        break
                    continue
                try:
                    busy = node
                    return {"outcome": "ok", "redirected": node is not nodes[0], **node.call(op)}
                except Rejected as err:
                    busy = None
                    errors.append(repr(err))
    except MISTAKES:
        raise
    except Compacted:
        return {"outcome": "failed", "compacted": True}
    except (Exception, Timeout) as err:
        if busy:
            busy.close()  # a late reply must not be taken for that of the next operation
            return {"outcome": "unknown", "err": repr(err)}
        errors.append(repr(err))
    return {"outcome": "failed", "err": "; ".join(errors) or "its connection has been closed"}


def serve(functions):
    """Performs operations until stdin ends. The program's argument lists the nodes, its own first."""
    nodes = [Node(address, functions) for address in sys.argv[1].split(",") if address]
    responses = sys.stdout
    sys.stdout = sys.stderr  # print writes logs

    def respond(fields):
        line = json.dumps(fields, default=lambda data: data.decode(errors="replace"))
        print(line, file=responses, flush=True)

    respond({"operations": [kind for kind in ARGUMENTS if callable(functions.get(kind))]})
    for line in sys.stdin:
        op = json.loads(line)
        for node in nodes:
            if node.in_transaction and op["kind"] != "commit":
                node.close()  # rolls back
        respond({"id": op["id"], **perform(nodes, op)})
