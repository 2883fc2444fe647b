// Package sqldb provides a client for SQL databases through database/sql, and an adapter for
// PostgreSQL. The postgres and mysql drivers are built in. To use another driver, import it in a
// program of your own that passes Protocol to spec.Load.
//
// Clients use one table. Keys and values are embedded in statements as hexadecimal text, which
// avoids differences in placeholders and collations between databases.
package sqldb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/go-sql-driver/mysql"

	"ordeal/checker/txn"
	"ordeal/servers"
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
	// requested is the level that transactions request from the server.
	requested sql.IsolationLevel
	// checked is the level against which their history is checked.
	checked txn.Level
}{
	serializable:      {requested: sql.LevelSerializable, checked: txn.Serializable},
	"repeatable-read": {requested: sql.LevelRepeatableRead, checked: txn.SnapshotIsolation},
	"read-committed":  {requested: sql.LevelReadCommitted, checked: txn.ReadCommitted},
}

// serializable is the default isolation level.
const serializable = "serializable"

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

// Isolation returns the level at which the client's transactions are checked.
func (c *client) Isolation() txn.Level { return isolations[c.options.Isolation].checked }

// Setup creates the table.
func (c *client) Setup(ctx context.Context, _ *servers.Node) error {
	return c.writes.execute(ctx, cmp.Or(c.options.Create, createTable))
}

// Ready queries the table on the client's own server.
func (c *client) Ready(ctx context.Context, _ *servers.Node) error {
	local := &client{reads: c.local}
	_, err := local.Get(ctx, "ready")
	return err
}

// Views implements servers.Views.
func (c *client) Views(ctx context.Context, _ *servers.Node) ([]servers.View, error) {
	digest, err := c.digest(ctx)
	if err != nil {
		return nil, err
	}
	return []servers.View{{Name: "data", Fields: map[string]string{"digest": digest}}}, nil
}

// digest returns the row count and a hash of the rows on the client's own server. The hash is a
// sum, so it does not depend on the order in which the server returns the rows.
func (c *client) digest(ctx context.Context) (string, error) {
	return call(ctx, c.local, func(conn *sql.Conn) (string, error) {
		rows, err := conn.QueryContext(ctx, "SELECT k, v FROM ordeal")
		if err != nil {
			return "", err
		}
		defer rows.Close()
		var count, sum uint64
		for rows.Next() {
			var k, v string
			if err := rows.Scan(&k, &v); err != nil {
				return "", err
			}
			count++
			sum += xxhash.Sum64String(k + "=" + v)
		}
		return fmt.Sprintf("%d rows with hash %016x", count, sum), rows.Err()
	})
}
