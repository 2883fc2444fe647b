package sqldb

import (
	"cmp"
	"context"
	"database/sql"
	"net"
	"time"

	"errors"
	"sync/atomic"

	"github.com/lib/pq"

	"github.com/go-sql-driver/mysql"

	"ordeal/servers"
	"ordeal/workloads"
)

// session is one connection to a server. It uses sql.Conn because the methods of sql.DB retry a
// statement after some errors.
type session struct {
	// driver is the name of the database/sql driver.
	driver string
	// dsn is the connection string.
	dsn string
	// options apply to every transaction of the session.
	options sql.TxOptions
	// link is nil before the first call, and after one that may have left the connection in an
	// unknown state.
	link *link
}

// link is the connection of a session and the pool from which it came. During a call it belongs to
// that call's goroutine, so an abandoned call shares nothing with the next one.
type link struct {
	db   *sql.DB
	conn *sql.Conn
}

// connect opens the link if it is new. After an error, the link must be closed and discarded.
func (l *link) connect(ctx context.Context, driver, dsn string) (err error) {
	if l.db != nil {
		return nil
	}
	l.db, err = open(driver, dsn, servers.DialerOf(ctx))
	if err != nil {
		return err
	}
	l.conn, err = l.db.Conn(ctx)
	return err
}

// open is like sql.Open, but makes the bundled drivers connect with dial.
func open(driver, dsn string, dial servers.Dialer) (*sql.DB, error) {
	switch driver {
	case "postgres":
		connector, err := pq.NewConnector(dsn)
		if err != nil {
			return nil, err
		}
		connector.Dialer(postgresDialer(dial))
		return sql.OpenDB(connector), nil
	case "mysql":
		config, err := mysql.ParseDSN(dsn)
		if err != nil {
			return nil, err
		}
		config.DialFunc = dial
		connector, err := mysql.NewConnector(config)
		if err != nil {
			return nil, err
		}
		return sql.OpenDB(connector), nil
	}
	return sql.Open(driver, dsn)
}

// postgresDialer implements pq.Dialer and pq.DialerContext.
type postgresDialer servers.Dialer

func (d postgresDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d(ctx, network, address)
}

func (d postgresDialer) Dial(network, address string) (net.Conn, error) {
	return d(context.Background(), network, address)
}

func (d postgresDialer) DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return d(ctx, network, address)
}

// close closes the link. It may block on an unresponsive server.
func (l *link) close() {
	if l.conn != nil {
		_ = l.conn.Close() // a broken connection is closed too
	}
	if l.db != nil {
		_ = l.db.Close()
	}
}

// close discards the connection without waiting for the server. The next call opens a new one.
func (s *session) close() {
	if s.link != nil {
		go s.link.close()
		s.link = nil
	}
}

// call runs f on the session's connection and returns by the deadline of ctx. Some drivers block
// past the deadline while they wait for the server to cancel the query. In that case f continues in
// the background and its connection is discarded.
func call[T any](ctx context.Context, s *session, f func(*sql.Conn) (T, error)) (result T, err error) {
	type outcome struct {
		result T
		err    error
	}
	l := cmp.Or(s.link, &link{})
	done := make(chan outcome) // unbuffered, so that exactly one side ends up with l
	s.link = nil
	go func() {
		var o outcome
		o.err = l.connect(ctx, s.driver, s.dsn)
		if o.err == nil {
			o.result, o.err = f(l.conn)
		}
		select {
		case done <- o:
		case <-ctx.Done():
			l.close()
		}
	}()

	select {
	case o := <-done:
		s.link = l
		if o.err != nil && !isConflict(o.err) {
			s.close()
		}
		return o.result, o.err
	case <-ctx.Done():
		return result, ctx.Err()
	}
}

// execute runs a statement outside of a transaction.
func (s *session) execute(ctx context.Context, statement string) error {
	_, err := call(ctx, s, func(c *sql.Conn) (sql.Result, error) { return c.ExecContext(ctx, statement) })
	return err
}

// transact runs f in a transaction and commits. A failure before the commit was sent has no effect.
func transact[T any](ctx context.Context, s *session, f func(*sql.Tx) (T, error)) (T, error) {
	// decided is set by either the committing goroutine or the caller that gives up, whichever is
	// first.
	var decided atomic.Bool
	result, err := call(ctx, s, func(c *sql.Conn) (result T, err error) {
		tx, err := c.BeginTx(ctx, &s.options)
		if err != nil {
			return result, err
		}
		result, err = f(tx)
		if err == nil && decided.CompareAndSwap(false, true) {
			err = tx.Commit()
			return result, err
		}
		if rollbackErr := tx.Rollback(); rollbackErr != nil {
			// Hide the conflict so that the connection is closed. Otherwise the next transaction
			// would begin inside this one.
			return result, errors.New(errors.Join(err, rollbackErr).Error())
		}
		return result, err
	})

	// If the caller decides first, the commit has not been sent and never will be.
	neverCommits := decided.CompareAndSwap(false, true)
	if neverCommits || isConflict(err) {
		err = workloads.NoEffect(err)
	}
	return result, err
}

// The SQLSTATE codes of a transaction that the server has rolled back.
const (
	serializationFailure = "40001"
	deadlockDetected     = "40P01"
)

// stateError is an error of a driver that reports its SQLSTATE code, as that of PostgreSQL does.
type stateError interface {
	error
	SQLState() string
}

// isConflict reports whether the server rolled back a transaction, based on the standard and
// PostgreSQL-specific SQLSTATE codes.
func isConflict(err error) bool {
	state := ""
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		state = string(e.SQLState[:])
	} else if e, ok := errors.AsType[stateError](err); ok {
		state = e.SQLState()
	}
	return state == serializationFailure || state == deadlockDetected
}
