"""A client program for raftd. Its argument is the address of a server.

See docs/guides/client-programs.md.
"""

import base64
import contextlib
import http.client
import json
import sys
import urllib.parse

REDIRECTS_MAX = 3


def encode(text):
    return base64.b64encode(text.encode()).decode()


def perform(address, op):
    """Sends an operation to the server, and follows redirects to the leader."""
    request = {"Kind": op["kind"], "Key": op["key"], "Value": encode(op.get("value", ""))}
    if "expect" in op:
        request.update(Expect=True, Old=encode(op["expect"]))
    for _ in range(REDIRECTS_MAX):
        conn = http.client.HTTPConnection(address, timeout=op["timeout_ms"] / 1000)
        with contextlib.closing(conn):
            try:
                conn.connect()
            except OSError as err:  # the request was not sent
                return {"outcome": "failed", "err": str(err)}
            try:
                conn.request("POST", "/", json.dumps(request))
                response = conn.getresponse()
                body = response.read()
            except (OSError, http.client.HTTPException) as err:
                return {"outcome": "unknown", "err": str(err)}
        if response.status == 200:
            r = json.loads(body)
            read = base64.b64decode(r["Value"] or "").decode()
            return {"outcome": "ok", "found": r["Found"], "read": read, "swapped": r["Swapped"]}
        if response.status == 503:  # the server proposed nothing
            return {"outcome": "failed", "err": "no leader"}
        if response.status != 307:
            return {"outcome": "unknown", "err": body.decode().strip()}
        address = urllib.parse.urlsplit(response.headers["Location"]).netloc
    return {"outcome": "failed", "err": "too many redirects"}


print(json.dumps({"operations": ["get", "put", "delete", "cas", "concat"]}), flush=True)
for line in sys.stdin:
    op = json.loads(line)
    print(json.dumps({"id": op["id"], **perform(sys.argv[1], op)}), flush=True)
