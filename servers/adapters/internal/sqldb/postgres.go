package sqldb

import (
	"context"
	_ "embed"
	"flag"

	"ordeal/checker/txn"
	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
)

// file is the adapter file, which describes how to start and configure PostgreSQL.
//
//go:embed ordeal.yaml
var file string

// NewPostgres returns the adapter for PostgreSQL 13 and later. The first node is the primary and
// the others are standbys. A commit waits until one standby has flushed it. Standbys are never
// promoted, because PostgreSQL leaves failover to other tools.
func NewPostgres() servers.Adapter {
	p := &postgres{isolation: serializable}
	newPostgresClient := func(dsn string, o clientOptions) (postgresClient, error) {
		o.Isolation = p.isolation
		c, err := newClient(dsn, o)
		return postgresClient{c}, err
	}
	p.Adapter = spec.Embedded(file, spec.NewProtocol("sql", newPostgresClient, readModes...))
	return p
}

// postgres extends the adapter file with the -isolation flag and documented failures.
type postgres struct {
	*spec.Adapter
	// isolation is the value of the -isolation flag, a key of isolations.
	isolation string
}

// Flags implements servers.Flags.
func (p *postgres) Flags(fs *flag.FlagSet) {
	fs.Var((*isolation)(&p.isolation), "isolation", "isolation `level` of transactions: serializable, "+
		"repeatable-read (checked as snapshot-isolation) or read-committed; -consistency checks another level")
}

// Isolation implements harness.Isolated.
func (p *postgres) Isolation() txn.Level { return isolations[p.isolation].checked }

// postgresClient adds the administrative calls of PostgreSQL.
type postgresClient struct{ *client }

// Leads reports whether n is the primary and is serving.
func (c postgresClient) Leads(ctx context.Context, n *servers.Node) (bool, error) {
	if c.local != c.writes {
		return false, nil // a standby is never promoted
	}
	// A primary that cannot serve is not the leader, whatever the reason.
	return c.Ready(ctx, n) == nil, nil
}

// AdminCommands returns the supported maintenance commands.
func (postgresClient) AdminCommands() []string { return []string{"checkpoint", "vacuum"} }

// Do runs a maintenance command. A vacuum always runs on the primary.
func (c postgresClient) Do(ctx context.Context, _ *servers.Node, command string) error {
	if command == "vacuum" {
		return c.writes.execute(ctx, "vacuum ordeal")
	}
	return c.local.execute(ctx, command)
}

// Documented implements known.Documenter.
func (p *postgres) Documented(c known.Circumstances) *known.Excuse {
	const manual = "https://www.postgresql.org/docs/current/"
	skew := c.Name == "write skew" || c.Name == "read-only anomaly"
	standbys := c.ReadMode == standby && c.DataNodes > 1
	switch {
	case skew && p.isolation != serializable:
		return &known.Excuse{
			Name: "snapshot isolation",
			Note: "PostgreSQL's repeatable read is snapshot isolation (" + manual + "transaction-iso.html)",
			Flag: "-isolation=serializable",
		}
	case standbys && c.Name == "long fork":
		return &known.Excuse{
			Name: "standbys order commits differently",
			Note: "the primary and its standbys make commits visible in different orders " +
				"(https://jepsen.io/analyses/amazon-rds-for-postgresql-17.4)",
			Flag: "-read-mode=primary",
		}
	case standbys && (skew || c.IsStaleRead()):
		return &known.Excuse{
			Name: "standbys lag",
			Note: "standbys lag and are not serializable (" + manual + "hot-standby.html)",
			Flag: "-read-mode=primary",
		}
	}
	return nil
}
