package sqldb

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/workloads"
)

// clientOptions configures a client.
type clientOptions struct {
	// Driver is the name of a database/sql driver. The drivers `postgres` and `mysql` are built in.
	//
	// Example: postgres
	Driver string `yaml:"driver" jsonschema:"required"`
	// Isolation is the isolation level that transactions request, and against which Ordeal checks
	// them: `serializable`, `repeatable-read` or `read-committed`. Ordeal checks `repeatable-read`
	// as snapshot isolation, which is how most databases define it.
	//
	// Default: serializable
	// Example: repeatable-read
	Isolation string `yaml:"isolation"`
	// Create replaces the statement that creates the table, for a database that needs other types
	// or options. The table must be named ordeal, and have the columns of the example.
	//
	// Default: a statement like the example
	// Example: "CREATE TABLE IF NOT EXISTS ordeal (k VARCHAR(700) PRIMARY KEY, v TEXT NOT NULL, n
	// BIGINT NOT NULL)"
	Create string `yaml:"create"`
	// Primary is the connection string of the one server that accepts writes. All transactions then
	// go there.
	//
	// Default: each client uses its own node
	// Example: ${first host=$HOST port=${port 5432}} user=me sslmode=disable
	Primary string `yaml:"primary"`
	// Read selects where read-only transactions run: on the `primary`, or with `standby` on the
	// client's own node.
	//
	// Default: primary
	// Example: standby
	Read string `yaml:"read" jsonschema:"enum=primary,enum=standby"`
}

// Protocol is the client of a database whose address is a connection string. It connects on demand.
var Protocol = spec.NewProtocol("sql", newClient, readModes...)

// standby is the read mode in which read-only transactions go to the client's own server.
const standby = "standby"

// readModes holds the values of the key read.
var readModes = []servers.Read{
	{Name: "primary", About: "default; all transactions go to the primary"},
	{Name: standby, About: "read-only transactions go to the client's node, which may be a standby"},
}

// client runs each call in a separate transaction at the configured isolation level.
type client struct {
	// local is the session with the client's own server. The three sessions may be the same.
	local *session
	// writes is the session with the primary.
	writes *session
	// reads runs the read-only transactions. It is one of the other two.
	reads   *session
	options clientOptions
}

// newClient validates o and returns a client of the server with the connection string dsn. It
// performs no I/O.
func newClient(dsn string, o clientOptions) (*client, error) {
	if !slices.Contains(sql.Drivers(), o.Driver) {
		return nil, fmt.Errorf("sql: unknown driver %q (want %s)", o.Driver, strings.Join(sql.Drivers(), " or "))
	}
	o.Isolation = cmp.Or(o.Isolation, serializable)
	if err := new(isolation).Set(o.Isolation); err != nil {
		return nil, fmt.Errorf("sql: unknown isolation level %q (%w)", o.Isolation, err)
	}

	level := isolations[o.Isolation].requested
	s := &session{driver: o.Driver, dsn: cmp.Or(o.Primary, dsn), options: sql.TxOptions{Isolation: level}}
	c := &client{local: s, writes: s, reads: s, options: o}
	if s.dsn != dsn {
		// Standbys reject serializable transactions.
		c.local = &session{
			driver:  o.Driver,
			dsn:     dsn,
			options: sql.TxOptions{Isolation: min(level, sql.LevelRepeatableRead), ReadOnly: true},
		}
	}
	if o.Read == standby {
		c.reads = c.local
	}
	return c, nil
}

func (c *client) Close() {
	c.writes.close()
	c.local.close()
}

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	return transact(ctx, c.reads, func(tx *sql.Tx) (workloads.Value, error) { return get(ctx, tx, key, "") })
}

func (c *client) Put(ctx context.Context, key, value string) error {
	_, err := transact(ctx, c.writes, func(tx *sql.Tx) (bool, error) { return upsert(ctx, tx, key, value) })
	return err
}

func (c *client) Delete(ctx context.Context, key string) error {
	_, err := transact(ctx, c.writes, func(tx *sql.Tx) (bool, error) { return remove(ctx, tx, key, "") })
	return err
}

// CompareAndSwap compares within the writing statement or through the primary key, so it is atomic
// at every isolation level.
func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return transact(ctx, c.writes, func(tx *sql.Tx) (s workloads.Swap, err error) {
		if old.Found {
			s.Swapped, err = update(ctx, tx, key, value, valueCondition(old.Value))
			return s, err
		}
		seen, err := get(ctx, tx, key, "")
		if seen.Found || err != nil {
			return workloads.Swap{Seen: &seen}, err
		}
		s.Swapped, err = insert(ctx, tx, key, value)
		return s, err
	})
}

// AppendValue implements workloads.Appender. The server computes the new value, so a statement that
// it executes twice is visible. If two clients create the row, one fails on the primary key.
func (c *client) AppendValue(ctx context.Context, key, suffix string) error {
	_, err := transact(ctx, c.writes, func(tx *sql.Tx) (bool, error) {
		found, err := execute(ctx, tx, "UPDATE ordeal SET v = CONCAT(v, '%x'), n = n + 1 WHERE k = '%x'", suffix, key)
		if found || err != nil {
			return found, err
		}
		return insert(ctx, tx, key, suffix)
	})
	return err
}

// CompareAndDelete implements workloads.CompareAndDeleter.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	deleted, err := transact(ctx, c.writes, func(tx *sql.Tx) (bool, error) {
		return remove(ctx, tx, key, valueCondition(old))
	})
	return workloads.Swap{Swapped: deleted}, err
}

// Transact implements workloads.Transactions. It reads without locks and writes unconditionally,
// like an application that relies on the isolation level. Read committed allows lost updates, so at
// that level a writing transaction locks the rows it reads.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	s := c.writes
	lock := ""
	if change == nil {
		s = c.reads
	} else if s.options.Isolation == sql.LevelReadCommitted {
		lock = " FOR UPDATE"
	}
	return transact(ctx, s, func(tx *sql.Tx) (seen []workloads.Value, err error) {
		seen = make([]workloads.Value, len(keys))
		for i, key := range keys {
			seen[i], err = get(ctx, tx, key, lock)
			if err != nil {
				return nil, err
			}
		}
		if change == nil {
			return seen, nil
		}
		for _, w := range change(seen) {
			// Inserting a row that was read as absent makes a concurrent insert fail on the primary
			// key. An upsert would overwrite it.
			write := upsert
			if i := slices.Index(keys, w.Key); i >= 0 && !seen[i].Found {
				write = insert
			}
			if _, err := write(ctx, tx, w.Key, w.Value); err != nil {
				return nil, err
			}
		}
		return seen, nil
	})
}

// get reads a key. lock is "" or a locking clause, such as " FOR UPDATE".
func get(ctx context.Context, tx *sql.Tx, key, lock string) (workloads.Value, error) {
	var text string
	query := fmt.Sprintf("SELECT v FROM ordeal WHERE k = '%x'%s", key, lock)
	err := tx.QueryRowContext(ctx, query).Scan(&text)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return workloads.Value{}, nil
	case err != nil:
		return workloads.Value{}, err
	}
	value, err := hex.DecodeString(text)
	if err != nil {
		return workloads.Some(text), nil // pass a corrupt value on to the checker
	}
	return workloads.Some(string(value)), nil
}

// valueCondition returns an SQL condition that matches rows with the given value.
func valueCondition(value string) string { return fmt.Sprintf(" AND v = '%x'", value) }

// insert adds a row. It fails if the key exists.
func insert(ctx context.Context, tx *sql.Tx, key, value string) (bool, error) {
	return execute(ctx, tx, "INSERT INTO ordeal (k, v, n) VALUES ('%x', '%x', 0)", key, value)
}

// update sets the value of a key and reports whether a row matched. condition is "" or the result
// of valueCondition.
func update(ctx context.Context, tx *sql.Tx, key, value, condition string) (bool, error) {
	return execute(ctx, tx, "UPDATE ordeal SET v = '%x', n = n + 1 WHERE k = '%x'%s", value, key, condition)
}

// upsert updates a row, or inserts it if it is missing.
func upsert(ctx context.Context, tx *sql.Tx, key, value string) (bool, error) {
	found, err := update(ctx, tx, key, value, "")
	if found || err != nil {
		return found, err
	}
	return insert(ctx, tx, key, value)
}

// remove deletes a key and reports whether a row matched. condition is as for update.
func remove(ctx context.Context, tx *sql.Tx, key, condition string) (bool, error) {
	return execute(ctx, tx, "DELETE FROM ordeal WHERE k = '%x'%s", key, condition)
}

// execute runs a statement and reports whether it changed a row.
func execute(ctx context.Context, tx *sql.Tx, format string, args ...any) (bool, error) {
	result, err := tx.ExecContext(ctx, fmt.Sprintf(format, args...))
	if err != nil {
		return false, err
	}
	rows, err := result.RowsAffected()
	return rows > 0, err
}
