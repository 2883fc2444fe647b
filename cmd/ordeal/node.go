package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"ordeal/cluster/daemon"
	"ordeal/harness"
)

// nodeCommand returns the command that runs one node with the given role. `ordeal up` starts its
// nodes with these commands.
func nodeCommand(role daemon.Role, short string) subcommand {
	return subcommand{
		name:  string(role),
		short: short,
		details: "The file of -config and the environment can set these flags too. The variable for -log-format is\n" +
			"ORDEAL_LOG_FORMAT.",
		shortFlags: []string{
			"id", "data", "listen", "advertise", "clients", "pd", "stores", "join", "labels", "config", "set",
			"print-settings", "insecure",
		},
		flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
			var s daemon.Settings
			s.Register(fs, role)
			return func(ctx context.Context, args []string) error {
				if err := daemon.Load(fs, s.Config, os.LookupEnv); err != nil {
					return harness.Usagef("%v", err)
				}
				if err := s.Complete(); err != nil {
					return harness.Usagef("%v", err)
				}
				if s.Print {
					s.PrintTunables(os.Stdout)
					return nil
				}
				if s.Check {
					fmt.Println("configuration is valid")
					return nil
				}
				err := daemon.Run(ctx, s)
				return asFailure(err)
			}
		},
	}
}
