# The lock library redsync on three independent Redis servers. Install Debian's redis-server, and run
# `ordeal test` here. Version 4.18.1 grants a lock twice; see docs/findings.md.
# In a copy of this directory, first run `ordeal init -client=go`, which replaces a link.
name: redsync
bin: redis-server
version: $BIN --version
start: $BIN --bind $HOST --port ${port 6379} --protected-mode no --appendonly yes --appendfsync always
client: {build: ./testclient, args: ['$ADDR:6379,${others $ADDR:6379}']}
