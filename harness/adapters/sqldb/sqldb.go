// Package sqldb tries SQL databases through database/sql: PostgreSQL, which it sets up itself, and any other by a start
// command and a connection string. The drivers postgres and mysql are built in; a program of your own can import others and
// call process.Main(sqldb.New()).
//
// Clients use one table. Keys and values are hexadecimal text in the statements, so neither placeholders nor collations
// differ between databases.
package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/go-sql-driver/mysql"
	_ "github.com/lib/pq" // the driver postgres

	"ordeal/checker/txn"
	"ordeal/harness/process"
)

// Broken connections are normal here, and each is in the history: the driver need not print them.
var _ = mysql.SetLogger(&mysql.NopLogger{})

// createTable makes the table. n counts updates, since MySQL reports only rows that have changed.
const createTable = "CREATE TABLE IF NOT EXISTS ordeal (k VARCHAR(700) PRIMARY KEY, v TEXT NOT NULL, n BIGINT NOT NULL)"

// isolations are the levels that transactions can ask for, with those by which they are judged. Repeatable read is taken
// for snapshot isolation, as most databases describe it. By Adya's definition it also forbids write skew.
var isolations = map[string]struct {
	asked  sql.IsolationLevel
	judged txn.Level
}{
	"serializable":    {sql.LevelSerializable, txn.Serializable},
	"repeatable-read": {sql.LevelRepeatableRead, txn.SnapshotIsolation},
	"read-committed":  {sql.LevelReadCommitted, txn.ReadCommitted},
}

// isolation is a key of isolations, and a flag.Value.
type isolation string

func (i *isolation) String() string { return string(*i) }

func (i *isolation) Set(name string) error {
	if _, ok := isolations[name]; !ok {
		return errors.New("want " + strings.Join(slices.Sorted(maps.Keys(isolations)), ", "))
	}
	*i = isolation(name)
	return nil
}

// database is what the adapters of all SQL databases share.
type database struct {
	driver    string
	create    string
	isolation isolation
	// dsn returns the connection string of a node.
	dsn func(n *process.Node) string
}

func (d *database) Flags(fs *flag.FlagSet) {
	fs.Var(&d.isolation, "isolation", "the `level` that transactions ask for: serializable, repeatable-read, which is "+
		"judged as snapshot-isolation, or read-committed; -consistency judges by another")
}

// Isolation implements harness.Isolated.
func (d *database) Isolation() txn.Level { return isolations[string(d.isolation)].judged }

func (d *database) session(n *process.Node) *session {
	return &session{driver: d.driver, dsn: d.dsn(n), options: sql.TxOptions{Isolation: isolations[string(d.isolation)].asked}}
}

// Setup makes the table.
func (d *database) Setup(ctx context.Context, n *process.Node) error {
	return d.execute(ctx, n, d.create)
}

// execute runs a statement outside of a transaction.
func (d *database) execute(ctx context.Context, n *process.Node, statement string) error {
	s := d.session(n)
	defer s.close()
	_, err := call(ctx, s, func(c *sql.Conn) (sql.Result, error) { return c.ExecContext(ctx, statement) })
	return err
}

// Ready asks the node's own server for the table.
func (d *database) Ready(ctx context.Context, n *process.Node) error { return ready(ctx, d.session(n)) }

func ready(ctx context.Context, s *session) error {
	defer s.close()
	_, err := (&client{reads: s}).Get(ctx, "ready")
	return err
}

// Digest is the number of rows that the node's own server has, with their hash.
func (d *database) Digest(ctx context.Context, n *process.Node) (string, error) {
	s := d.session(n)
	defer s.close()
	return call(ctx, s, func(c *sql.Conn) (string, error) {
		rows, err := c.QueryContext(ctx, "SELECT k, v FROM ordeal")
		if err != nil {
			return "", err
		}
		defer rows.Close()
		var count, sum uint64
		for ; rows.Next(); count++ {
			var k, v string
			if err := rows.Scan(&k, &v); err != nil {
				return "", err
			}
			sum += xxhash.Sum64String(k + "=" + v)
		}
		return fmt.Sprintf("%d rows with hash %016x", count, sum), rows.Err()
	})
}
