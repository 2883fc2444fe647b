// Raftd is a small key-value server that replicates a map with hashicorp/raft. It is the server
// that docs/your-server tests, and like any such server it imports nothing from Ordeal.
package main

import (
	"os"

	"example.com/raftd/server"
)

func main() { server.Main(os.Args[1:]) }
