package sqldb

import (
	"cmp"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"ordeal/harness/process"
)

// defaultPorts has the default port of each built-in driver.
var defaultPorts = map[string]int{"postgres": 5432, "mysql": 3306}

// New returns an adapter for any SQL database. Its flags specify how to start a node and connect to
// it.
func New() process.Adapter {
	a := &anyDatabase{database: database{options: ClientOptions{Isolation: serializable}}}
	a.dsn = func(n *process.Node) string {
		host, port := process.HostPort(n.Addr(a.clientPort()))
		return strings.NewReplacer("$HOST", host, "$PORT", port, "$ID", strconv.Itoa(n.ID)).Replace(a.template)
	}
	return a
}

type anyDatabase struct {
	database
	start, template string
	port            int
}

func (a *anyDatabase) Flags(fs *flag.FlagSet) {
	a.database.Flags(fs)
	fs.StringVar(&a.start, "start", "", "shell `command` that runs a node in the foreground, initially and after each crash. It receives "+
		"$DIR (data directory), $HOST and $PORT (listen address), $ID (from 1) and $HOSTS (all nodes, comma-separated)")
	fs.StringVar(&a.options.Driver, "driver", "", "database/sql driver: "+strings.Join(sql.Drivers(), " or "))
	fs.StringVar(&a.template, "dsn", "", "connection `string` for the driver; $HOST and $PORT are replaced with a node's address")
	fs.IntVar(&a.port, "port", 0, "client port; 0 for the driver's default")
	fs.StringVar(&a.options.Create, "create", createTable, "SQL `statement` that creates the table")
}

// CheckFlags implements process.FlagChecker.
func (a *anyDatabase) CheckFlags() error {
	switch {
	case a.start == "" || !strings.Contains(a.template, "$HOST"):
		return errors.New(`want -start and a -dsn with $HOST, in single quotes: -driver=mysql -start=./node.sh ` +
			`-dsn='root@tcp($HOST:$PORT)/test'`)
	case !slices.Contains(sql.Drivers(), a.options.Driver):
		return fmt.Errorf("-driver=%s: want %s", a.options.Driver, strings.Join(sql.Drivers(), " or "))
	case a.clientPort() == 0:
		return fmt.Errorf("-driver=%s needs -port", a.options.Driver)
	}
	return nil
}

func (a *anyDatabase) clientPort() int { return cmp.Or(a.port, defaultPorts[a.options.Driver]) }

// Command runs the start command in the current directory, so that relative paths work.
func (a *anyDatabase) Command(n *process.Node) (cmd *exec.Cmd, err error) {
	var hosts []string
	for _, m := range n.All {
		host, _ := process.HostPort(m.Addr(a.clientPort()))
		hosts = append(hosts, host)
	}
	host, port := process.HostPort(n.Listen(a.clientPort()))
	cmd = exec.Command("/bin/sh", append([]string{"-c", execIfSimple(a.start) + ` "$@"`, "start"}, n.Settings.Args...)...)
	cmd.Env = append(os.Environ(), "DIR="+n.Dir, "HOST="+host, "PORT="+port, "ID="+strconv.Itoa(n.ID),
		"HOSTS="+strings.Join(hosts, ","))
	cmd.Dir, err = os.Getwd()
	return cmd, err
}

// execIfSimple prefixes a simple command with exec. Some shells would otherwise fork, and clock
// jumps would not affect the child.
func execIfSimple(command string) string {
	program, _, _ := strings.Cut(strings.TrimSpace(command), " ")
	if program == "exec" || strings.Contains(program, "=") || strings.ContainsAny(command, ";&|(\n") {
		return command
	}
	return "exec " + command
}

// Documented implements process.Documenter.
func (a *anyDatabase) Documented(f process.Failure) string {
	strict := slices.Contains(f.Settings.Args, "--innodb-snapshot-isolation")
	if a.options.Driver != "mysql" || a.options.Isolation != "repeatable-read" || f.Name != "lost update" || strict {
		return ""
	}
	return "repeatable read in MySQL and MariaDB allows lost updates (https://jepsen.io/analyses/mysql-8.0.34); " +
		"MariaDB's --innodb-snapshot-isolation prevents them"
}
