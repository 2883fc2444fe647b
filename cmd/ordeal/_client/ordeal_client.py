"""The part of a client for `ordeal test` that needs no changes.

A client defines one of the first two functions, and any of the groups that follow. Each group
enables a workload. ttl is in seconds. Queues, streams and locks must be created on first use.

connect(host, port)             connects to one node. The connection is closed after an error, and a
                                late call is interrupted
connect_cluster(addresses)      for a library that finds the right node and reconnects by itself;
                                receives a list of (host, port). The result is never closed or
                                interrupted, so give the library a timeout of about 2 s

get(conn, key)                  returns the value, or None
put(conn, key, value)
delete(conn, key)               optional
cas(conn, key, expect, value)   optional; returns whether the key held expect (None: absent)
concat(conn, key, suffix)       optional; appends to the value in one request (absent: empty)
increment(conn, key)            optional; adds 1 to the decimal value in one request (absent: 0)

scan(conn, start, end, limit, reverse)
                                returns a list of the first (key, value) from start up to but
                                excluding end, or if reverse is set, the last ones in descending
                                order. An empty end is no bound. It need not be atomic

pipeline(conn, commands)        sends a list of (keys, suffix) at once. A command appends suffix to
                                its only key, or reads all keys if suffix is None. Returns a list
                                with the values or the exception of each command
concurrent(conn, keys, suffix)  performs one such command while other threads do the same with conn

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

lead(conn, name, ttl, resigned, started, ended)
                                for a library that renews a lock or a leadership by itself; runs in
                                a thread. Campaigns with a lease of ttl, calls started() once it
                                leads, and ended() as soon as an application would have to stop
                                acting as the leader. Returns then, or gives up its leadership and
                                returns once the threading.Event resigned is set

begin(conn, keys)               starts a transaction, and returns the values of the keys; needs get
commit(conn, writes)            writes a dict, which may be empty; raises Rejected for a conflict

call(conn, name, args)          performs "call: NAME ARGS..." for the operations and views of
                                ordeal.yaml, and is never tried on another node. For a view, it
                                returns text, a dict or a list

close(conn)                     optional; the default is conn.close()
"""

import contextlib
import itertools
import json
import signal
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor


class Rejected(Exception):
    """The request had no effect and never will. The next node is tried.

    node names that node as "host:port". It may be the same one, or one that the program's argument
    does not list.
    """

    def __init__(self, *args, node=None):
        super().__init__(*args)
        self.node = node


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
    "scan": ["key", "end", "limit", "reverse"],
    "pipeline": ["commands"],
    "concurrent": ["commands"],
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
    "lead": ["key", "ttl"],
    "begin": ["keys"],
    "commit": ["writes"],
    "call": ["key", "args"],
}

# Mistakes in the client, which end the test so that they are not blamed on the server.
MISTAKES = (NameError, ImportError, NotImplementedError)

# The time that closing a connection may take, in seconds.
CLOSE_TIMEOUT = 0.2

# The number of redirects that one operation follows at most.
REDIRECTS_MAX = 16

# The pause before each further attempt at a node that has rejected the operation, in seconds.
REDIRECT_PAUSE = 0.02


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


def failure(err):
    """Returns the response for an exception, unless it is a mistake in the client."""
    if isinstance(err, MISTAKES):
        raise err
    if isinstance(err, Compacted):
        return {"outcome": "failed", "compacted": True}
    return {"outcome": "failed" if isinstance(err, Rejected) else "unknown", "err": repr(err)}


def call_concurrently(function, conn, commands):
    """Calls the function in a thread for each command, and returns the results or exceptions."""
    threads = ThreadPoolExecutor(len(commands))
    futures = [threads.submit(function, conn, *command) for command in commands]
    threads.shutdown(wait=False)
    return [future.exception() or future.result() for future in futures]


def encode_results(commands, results):
    """Returns the responses to commands. If all have failed, it raises the least certain error."""
    if all(isinstance(result, Exception) for result in results):
        raise min(results, key=lambda err: isinstance(err, Rejected))
    return [
        failure(result)
        if isinstance(result, Exception)
        else {"outcome": "ok", "values": None if "suffix" in command else result}
        for command, result in zip(commands, results)
    ]


def encode(op, result):
    """Returns the fields of the response for the result of a function."""
    kind = op["kind"]
    if "commands" in op:
        return {"results": encode_results(op["commands"], result)}
    if kind == "scan":
        return {"pairs": [{"key": key, "value": value} for key, value in result]}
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
        "lead": "period",
        "begin": "values",
        "call": "result",
    }.get(kind)
    return {field: result} if field else {}


def split_address(address):
    """Returns the host and the port of "host:port"."""
    host, port = address.rsplit(":", 1)
    return host, int(port)


class Campaign:
    """One call of the function lead, in a thread."""

    periods = itertools.count(1)
    latest = {}  # the latest campaign for each leadership, through whichever node it has started

    def __init__(self, lead, *arguments):
        self.period = 0
        self.resigned = threading.Event()
        self.mistake = None
        self.thread = threading.Thread(target=self.run, args=(lead, arguments), daemon=True)
        self.thread.start()

    def run(self, lead, arguments):
        try:
            lead(*arguments, self.resigned, self.start_period, self.end_period)
        except MISTAKES as err:
            self.mistake = err

    def start_period(self):
        self.period = next(self.periods)

    def end_period(self):
        self.period = 0


class Node:
    """The connection to one node or to the cluster, and the state that ends with it."""

    def __init__(self, address, functions):
        self.name = address
        self.address = split_address(address)
        self.functions = functions
        self.connected = False
        self.conn = None
        self.receipts = {}  # the client's receipts, by those that Ordeal was given
        self.in_transaction = False

    def poll_campaign(self, name, ttl, resign):
        """Starts a campaign unless one is running, or ends it. Returns the current period."""
        running = Campaign.latest.get(name)
        if running and running.mistake:
            raise running.mistake
        if running and running.thread.is_alive():
            if resign:
                running.resigned.set()
            return 0 if running.resigned.is_set() else running.period
        if not resign:
            Campaign.latest[name] = Campaign(self.functions["lead"], self.conn, name, ttl)
        return 0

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
        fields = {"reverse": False, **op, "ttl": op.get("ttl_ms", 0) // 1000}
        fields["commands"] = [(c["keys"], c.get("suffix")) for c in op.get("commands", [])]
        fields["receipt"] = self.receipts.pop(op.get("receipt"), None)
        if kind == "concurrent":
            result = call_concurrently(self.functions[kind], self.conn, fields["commands"])
        elif kind == "lead":
            result = self.poll_campaign(op["key"], fields["ttl"], op.get("resign"))
        else:
            result = self.functions[kind](self.conn, *map(fields.get, ARGUMENTS[kind]))
        self.in_transaction = kind == "begin"
        if kind == "take" and result is not None:
            self.receipts[str(op["id"])] = result[1]
        return encode(op, result)


def perform_in_cluster(cluster, addresses, op):
    """Performs the operation with connect_cluster, and returns the response."""
    try:
        if op.get("probe"):
            socket.create_connection(cluster.address, op["timeout_ms"] / 1000).close()
        if not cluster.connected:
            cluster.conn = cluster.functions["connect_cluster"](list(map(split_address, addresses)))
            cluster.connected = True
    except Exception as err:
        return {**failure(err), "outcome": "failed"}
    if not cluster.accepts(op):
        return {"outcome": "failed", "err": "its receipt or transaction has been used"}
    if cluster.in_transaction and op["kind"] != "commit":
        with contextlib.suppress(Exception):
            cluster.functions["commit"](cluster.conn, {})  # ends it without an effect
    cluster.in_transaction = False
    try:
        # Only the library knows which node has responded.
        return {"outcome": "ok", "redirected": True, **cluster.call(op)}
    except Exception as err:
        return failure(err)


def perform_on_nodes(nodes, op):
    """Tries the nodes until one does not reject the operation, and returns the response.

    nodes is a dict by address, with the client's own node first. Redirects may add to it.
    """
    for node in nodes.values():
        if node.in_transaction and op["kind"] != "commit":
            node.close()  # rolls back
    own, *others = nodes.values()
    left = [own] if op["kind"] == "call" else [own, *others]
    redirects = 0 if op["kind"] in ("call", "commit") else REDIRECTS_MAX
    tried = set()
    errors = []
    busy = None  # the node that may have received the operation
    try:
        with time_limit(op["timeout_ms"] / 1000):
            while left:
                node = left.pop(0)
                if not node.accepts(op):
                    continue
                if node in tried:
                    time.sleep(REDIRECT_PAUSE)
                tried.add(node)
                try:
                    node.connect()
                except Exception as err:
                    errors.append(failure(err)["err"])
                    if op.get("probe") and node is own:
                        break
                    continue
                try:
                    busy = node
                    response = {"outcome": "ok", "redirected": node is not own, **node.call(op)}
                    response["receiver"] = node.name
                    break
                except Rejected as err:
                    busy = None
                    errors.append(repr(err))
                    if err.node and redirects > 0:
                        redirects -= 1
                        left.insert(0, nodes.setdefault(err.node, Node(err.node, own.functions)))
    except Compacted as err:
        return failure(err)
    except (Exception, Timeout) as err:
        response = failure(err)
        errors.append(repr(err))
        if node is not own:
            # Later operations try it last, or it would use up the time of each of them.
            address = next(a for a, n in nodes.items() if n is node)
            nodes[address] = nodes.pop(address)
    if not busy:
        return {"outcome": "failed", "err": "; ".join(errors) or "its connection has been closed"}
    if any(r["outcome"] == "unknown" for r in [response, *response.get("results", [])]):
        busy.close()  # a late reply must not be taken for that of the next operation
    return response


def serve(functions):
    """Performs operations until stdin ends. The program's argument lists the nodes, its own first."""
    if ("connect" in functions) == ("connect_cluster" in functions):
        raise NameError("define either connect or connect_cluster")
    nodes = {address: Node(address, functions) for address in sys.argv[1].split(",") if address}
    responses = sys.stdout
    sys.stdout = sys.stderr  # print writes logs

    def respond(fields):
        line = json.dumps(fields, default=lambda data: data.decode(errors="replace"))
        print(line, file=responses, flush=True)

    respond({"operations": [kind for kind in ARGUMENTS if callable(functions.get(kind))]})
    for line in sys.stdin:
        op = json.loads(line)
        if "connect_cluster" in functions:
            response = perform_in_cluster(next(iter(nodes.values())), nodes, op)
        else:
            response = {"asked": next(iter(nodes)), **perform_on_nodes(nodes, op)}
        respond({"id": op["id"], **response})
