// Command guest runs the clients and the faults of one run of `ordeal test -simulated`. Its
// argument is the system. Users never install or start it: ordeal builds it for simulated time from
// the source that ordeal contains. It omits Ordeal's own store, which halves the time of that
// build.
package main

import (
	"fmt"
	"os"

	"ordeal/harness/search/cli"
	"ordeal/servers/adapters"
	"ordeal/servers/command"
)

func main() {
	if len(os.Args) == 2 {
		adapter, err := adapters.Load(os.Args[1])
		if err != nil {
			fmt.Println(err)
			os.Exit(cli.ExitUsage)
		}
		command.Guest(adapter)
	}
	fmt.Println("this program is started by `ordeal test -simulated`")
	os.Exit(cli.ExitUsage)
}
