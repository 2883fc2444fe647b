package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

// fakeConn is a connection whose Commit calls a function supplied by the test.
type fakeConn struct {
	driver.Conn
	commit func() error
	closed chan struct{}
}

func (f *fakeConn) Connect(context.Context) (driver.Conn, error)                 { return f, nil }
func (f *fakeConn) Driver() driver.Driver                                        { return nil }
func (f *fakeConn) BeginTx(context.Context, driver.TxOptions) (driver.Tx, error) { return f, nil }
func (f *fakeConn) Commit() error                                                { return f.commit() }
func (f *fakeConn) Rollback() error                                              { return nil }
func (f *fakeConn) Close() error                                                 { f.closed <- struct{}{}; return nil }

func fakeSession(t *testing.T, commit func() error) (*session, *fakeConn) {
	// The fake is closed twice: as a connection and as a connector.
	f := &fakeConn{commit: commit, closed: make(chan struct{}, 2)}
	db := sql.OpenDB(f)
	conn, err := db.Conn(t.Context())
	require.NoError(t, err)
	return &session{link: &link{db: db, conn: conn}}, f
}

func TestOnlyConflictsOfCommitsHaveNoEffect(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err      error
		noEffect bool
	}{
		{&pq.Error{Code: "40001"}, true},
		{&mysql.MySQLError{SQLState: [5]byte([]byte("40001"))}, true},
		{&pq.Error{Code: "40003"}, false}, // statement completion unknown
		{driver.ErrBadConn, false},
	} {
		s, _ := fakeSession(t, func() error { return c.err })
		_, err := transact(t.Context(), s, func(*sql.Tx) (int, error) { return 0, nil })
		require.Equal(t, c.noEffect, errors.Is(err, workloads.ErrNoEffect), "%v", c.err)
		s.close()
	}
}

// TestDeadline checks that a driver that ignores its context does not block the client, and that
// the outcome depends on whether the commit had started.
func TestDeadline(t *testing.T) {
	t.Parallel()
	for _, inCommit := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		release := make(chan struct{})
		commits := 0
		hang := func() { cancel(); <-release }
		s, f := fakeSession(t, func() error { commits++; hang(); return nil })
		_, err := transact(ctx, s, func(*sql.Tx) (int, error) {
			if !inCommit {
				hang()
			}
			return 0, nil
		})
		require.Error(t, err)
		require.Equal(t, !inCommit, errors.Is(err, workloads.ErrNoEffect))
		close(release)
		<-f.closed
		require.Equal(t, inCommit, commits == 1)
	}
}
