package sqldb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/harness/process"
)

const postgresPort = 5432

// NewPostgres returns the adapter for PostgreSQL 13 and later. The first node is the primary and
// the others are standbys. A commit waits until one standby has flushed it. Standbys are never
// promoted, because PostgreSQL leaves failover to other tools.
func NewPostgres() process.Adapter {
	return &postgres{ClientOptions{Driver: "postgres", Isolation: serializable}}
}

type postgres struct{ options ClientOptions }

// postgresDSN returns a connection string for use by both clients and standbys.
func postgresDSN(n *process.Node) string {
	host, port := process.HostPort(n.Addr(postgresPort))
	return fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres sslmode=disable", host, port)
}

// postgresSettings reduce memory use and detect broken connections quickly. The WAL is retained for
// disconnected standbys. Conflicts are not logged, since the history records them.
var postgresSettings = []string{
	"unix_socket_directories=", "shared_buffers=16MB", "dynamic_shared_memory_type=mmap", "wal_keep_size=1GB",
	"wal_retrieve_retry_interval=200ms", "wal_receiver_timeout=3s", "wal_sender_timeout=3s", "deadlock_timeout=50ms",
	"idle_in_transaction_session_timeout=3s", "max_connections=300", "log_min_error_statement=panic",
	"log_error_verbosity=terse", "restart_after_crash=off",
}

func (p *postgres) Command(n *process.Node) (*exec.Cmd, error) {
	bin, err := findPostgres(n.Settings.Bin)
	if err != nil {
		return nil, err
	}
	primary := n.All[0]
	if _, err := os.Stat(dataDir(n)); err != nil && n == primary {
		if err := initCluster(filepath.Join(filepath.Dir(bin), "initdb"), n.All); err != nil {
			return nil, err
		}
	}
	host, port := process.HostPort(n.Listen(postgresPort))
	settings := append([]string{"listen_addresses=" + host, "port=" + port}, postgresSettings...)
	if n != primary {
		settings = append(settings, "primary_conninfo="+postgresDSN(primary)+" connect_timeout=2")
	} else if len(n.All) > 1 {
		settings = append(settings, "synchronous_standby_names=ANY 1 (*)")
	}
	args := []string{"-D", dataDir(n)}
	for _, s := range settings {
		args = append(args, "-c", s)
	}
	return withoutRoot(exec.Command(bin, append(args, n.Settings.Args...)...)), nil
}

func dataDir(n *process.Node) string { return filepath.Join(n.Dir, "data") }

// findPostgres returns the path of the server executable, whose directory also contains initdb.
// Debian installs both outside PATH.
func findPostgres(bin string) (string, error) {
	if bin == "" {
		bin, _ = exec.LookPath("postgres") // "" if not found
	}
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres"); bin == "" && len(debian) > 0 { // the pattern is valid
		bin = slices.Max(debian)
	}
	if bin == "" {
		return "", errors.New("postgres not found: install it (Debian: apt install postgresql) or set -bin")
	}
	return filepath.EvalSymlinks(bin)
}

// initCluster creates the primary's data directory and copies it for the standbys. It must run
// before any node starts.
func initCluster(initdb string, nodes []*process.Node) error {
	first := dataDir(nodes[0])
	cmd := exec.Command(initdb, "-D", first, "--username=postgres", "--auth=trust", "--no-sync", "--no-locale", "--wal-segsize=1")
	if out, err := withoutRoot(cmd).CombinedOutput(); err != nil {
		return fmt.Errorf("initdb (as root it needs user namespaces): %w: %s", err, strings.TrimSpace(string(out)))
	}
	const everyone = "host all all all trust\nhost replication all all trust\n"
	err := os.WriteFile(filepath.Join(first, "pg_hba.conf"), []byte(everyone), 0o600)
	for _, n := range nodes[1:] {
		err = errors.Join(err, os.CopyFS(dataDir(n), os.DirFS(first)), os.Chmod(dataDir(n), 0o700),
			os.WriteFile(filepath.Join(dataDir(n), "standby.signal"), nil, 0o600))
	}
	return err
}

const standby = "standby"

// Reads returns the supported read modes.
func (*postgres) Reads() []process.Read {
	return []process.Read{
		{Name: "primary", About: "default; all transactions go to the primary"},
		{Name: standby, About: "read-only transactions go to the client's node, which may be a standby"},
	}
}

// Leads reports whether n is the primary and is serving.
func (p *postgres) Leads(ctx context.Context, n *process.Node) (bool, error) {
	return n == n.All[0] && p.Ready(ctx, n) == nil, nil
}

// AdminCommands returns the supported maintenance commands.
func (*postgres) AdminCommands() []string { return []string{"checkpoint", "vacuum"} }

// Do runs a maintenance command. A vacuum always runs on the primary.
func (p *postgres) Do(ctx context.Context, n *process.Node, command string) error {
	if command == "vacuum" {
		n, command = n.All[0], "vacuum ordeal"
	}
	return p.client(n).local.execute(ctx, command)
}

// Documented implements process.Documenter.
func (p *postgres) Documented(f process.Failure) string {
	const manual = "https://www.postgresql.org/docs/current/"
	skew, standbys := f.Name == "write skew" || f.Name == "read-only anomaly", f.Settings.Read == standby && f.Nodes > 1
	switch {
	case skew && p.options.Isolation != serializable:
		return "PostgreSQL's repeatable read is snapshot isolation (" + manual + "transaction-iso.html); " +
			"-isolation=serializable prevents it"
	case standbys && f.Name == "long fork":
		return "the primary and its standbys make commits visible in different orders " +
			"(https://jepsen.io/analyses/amazon-rds-for-postgresql-17.4); -read=primary prevents it"
	case standbys && (skew || f.IsStaleRead()):
		return "standbys lag and are not serializable (" + manual + "hot-standby.html); -read=primary prevents it"
	}
	return ""
}
