"""A client for `ordeal test`. Fill in connect, get, put and delete.

Let exceptions propagate: main handles timeouts and reconnects. Disable your library's retries,
because each write must be sent once. Keys and values are str. Values may be empty or contain any
character.
"""

import contextlib
import json
import signal
import sys


def connect(host, port):
    """Connects, and returns the object that the other functions receive as conn."""
    sys.exit("fill in connect in client.py")


def get(conn, key):
    """Returns the value as str or bytes, or None if the key is absent."""
    sys.exit("fill in get in client.py")


def put(conn, key, value):
    """Writes the key, and raises an exception unless the server acknowledges the write."""
    sys.exit("fill in put in client.py")


def delete(conn, key):
    """Deletes the key like put. An absent key is not an error."""
    sys.exit("fill in delete in client.py")


def cas(conn, key, expect, value):
    """Optional. Writes value if the key holds expect (None: absent), and returns whether it did."""
    return NotImplemented


# The rest needs no changes. It implements docs/client-programs.md in Ordeal's source.


class Timeout(BaseException):
    """Interrupts a late call. It is not an Exception, which a library might catch and retry."""


def interrupt(*_):
    raise Timeout


def perform(conn, op):
    """Returns the fields of the response, apart from the id."""
    if op["kind"] == "get":
        value = get(conn, op["key"])
        if isinstance(value, (bytes, bytearray)):
            value = value.decode(errors="replace")
        return {"outcome": "ok", "found": value is not None, "read": value}
    if op["kind"] == "cas":
        swapped = cas(conn, op["key"], op.get("expect"), op["value"])
        if swapped is NotImplemented:
            return {"outcome": "failed", "err": "cas is not implemented"}
        return {"outcome": "ok", "swapped": swapped}
    if op["kind"] == "put":
        put(conn, op["key"], op["value"])
    else:
        delete(conn, op["key"])
    return {"outcome": "ok"}


def main():
    host, port = sys.argv[1].rsplit(":", 1)
    responses, sys.stdout = sys.stdout, sys.stderr  # print writes logs
    signal.signal(signal.SIGALRM, interrupt)
    conn = None
    for line in sys.stdin:
        op = json.loads(line)
        outcome = "failed"  # until the operation may have been sent
        try:
            try:
                signal.setitimer(signal.ITIMER_REAL, op["timeout_ms"] / 1000)
                if conn is None:
                    conn = connect(host, int(port))
                outcome = "unknown"
                response = perform(conn, op)
            finally:
                signal.setitimer(signal.ITIMER_REAL, 0)
        except (NameError, ImportError):
            raise  # a bug in this file, which must not be blamed on the server
        except (Exception, Timeout) as err:
            response = {"outcome": outcome, "err": repr(err)}
            # A late reply must not be taken for that of the next operation.
            with contextlib.suppress(Exception):
                conn.close()
            conn = None
        print(json.dumps({"id": op["id"], **response}), file=responses, flush=True)


main()
