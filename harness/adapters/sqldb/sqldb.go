// Package sqldb provides adapters for SQL databases through database/sql. It sets up PostgreSQL
// itself, and runs any other database from a start command and a connection string. The postgres
// and mysql drivers are built in. To use another driver, import it in your own program and call
// process.Main(sqldb.New()).
//
// Clients use one table. Keys and values are embedded in statements as hexadecimal text, which
// avoids differences in placeholders and collations between databases.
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

// Silence the driver: broken connections are expected and are recorded in the history.
var _ = mysql.SetLogger(&mysql.NopLogger{})

// createTable creates the table. Column n counts updates, because MySQL reports only changed rows
// as affected.
const createTable = "CREATE TABLE IF NOT EXISTS ordeal (k VARCHAR(700) PRIMARY KEY, v TEXT NOT NULL, n BIGINT NOT NULL)"

// isolations maps each isolation level that transactions can request to the level that is checked.
// Repeatable read is checked as snapshot isolation, as most databases document it. Adya's
// definition would also forbid write skew.
var isolations = map[string]struct {
	asked  sql.IsolationLevel
	judged txn.Level
}{
	"serializable":    {sql.LevelSerializable, txn.Serializable},
	"repeatable-read": {sql.LevelRepeatableRead, txn.SnapshotIsolation},
	"read-committed":  {sql.LevelReadCommitted, txn.ReadCommitted},
}

// isolation is a key of isolations. It implements flag.Value.
type isolation string

func (i *isolation) String() string { return string(*i) }

func (i *isolation) Set(name string) error {
	if _, ok := isolations[name]; !ok {
		return errors.New("want " + strings.Join(slices.Sorted(maps.Keys(isolations)), ", "))
	}
	*i = isolation(name)
	return nil
}

// database holds the state common to all SQL adapters.
type database struct {
	driver    string
	create    string
	isolation isolation
	// dsn returns the connection string of a node.
	dsn func(n *process.Node) string
}

func (d *database) Flags(fs *flag.FlagSet) {
	fs.Var(&d.isolation, "isolation", "isolation `level` of transactions: serializable, repeatable-read (checked "+
		"as snapshot-isolation) or read-committed; -consistency checks another level")
}

// Isolation implements harness.Isolated.
func (d *database) Isolation() txn.Level { return isolations[string(d.isolation)].judged }

func (d *database) session(n *process.Node) *session {
	return &session{driver: d.driver, dsn: d.dsn(n), options: sql.TxOptions{Isolation: isolations[string(d.isolation)].asked}}
}

// Setup creates the table.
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

// Ready queries the table on the node's local server.
func (d *database) Ready(ctx context.Context, n *process.Node) error {
	return checkReady(ctx, d.session(n))
}

func checkReady(ctx context.Context, s *session) error {
	defer s.close()
	_, err := (&client{reads: s}).Get(ctx, "ready")
	return err
}

// Digest returns the row count and a hash of the rows on the node's local server.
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
