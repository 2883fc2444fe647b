// Command worker performs simulated runs of Ordeal's store for the ordeal command, which builds it
// with planted bugs or with coverage. It has none of the other commands, so it compiles faster.
package main

import (
	"log"

	"ordeal/cluster/simtest/runner"
)

func main() {
	runner.Child()
	log.Fatal("this program must be started by `ordeal run`")
}
