package sqldb_test

import (
	"fmt"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/sqldb"
)

// Pass the adapter to command.Main to build a test program. Its read modes are the values of -read-mode.
func ExampleNewPostgres() {
	for _, mode := range servers.TraitsOf(sqldb.NewPostgres()).Reads {
		fmt.Println(mode.Name)
	}
	// Output:
	// primary
	// standby
}
