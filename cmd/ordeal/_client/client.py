"""A client for `ordeal test`. Fill in the functions, and remove those that your server lacks.

Raise Rejected if a request had no effect and never will, as when a node is not the leader: the next
node is then tried. Rejected(node="host:port") also names that node. Let any other exception
propagate: its outcome is unknown. Timeouts and reconnects are handled for you. Disable your
library's retries, because each write must be sent once. Arguments are str, and results may be str
or bytes.

If your library routes requests and reconnects by itself, replace connect with connect_cluster.
ordeal_client.py describes it, and lists the functions for compare-and-swap, appends, increments,
scans, pipelines, concurrent calls, queues, streams, watches, locks, elections, transactions, and the
calls of ordeal.yaml.
"""

from ordeal_client import Rejected, serve


def connect(host, port):
    """Connects to one node, and returns the object that the other functions receive as conn."""
    raise NotImplementedError("fill in connect in client.py")


def get(conn, key):
    """Returns the value, or None if the key is absent."""
    raise NotImplementedError("fill in get in client.py")


def put(conn, key, value):
    """Writes the key, and raises an exception unless the server acknowledges the write."""
    raise NotImplementedError("fill in put in client.py")


def delete(conn, key):
    """Deletes the key like put. An absent key is not an error."""
    raise NotImplementedError("fill in delete in client.py")


serve(globals())
