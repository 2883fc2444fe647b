package setup

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/workloads"
)

// statusPage is a Declared adapter with one view, whose fields are those that it returns.
type statusPage func(*servers.Node) (map[string]string, error)

func (statusPage) DeclaredOperations(servers.Turn) []servers.Operation { return nil }
func (statusPage) Exception(field string) string                       { return field }

func (p statusPage) DeclaredViews(_ context.Context, n *servers.Node) ([]servers.View, error) {
	fields, err := p(n)
	return []servers.View{{Name: "status", Fields: fields}}, err
}

// checkStatusPage checks the views of three stores that run no process.
func checkStatusPage(t *testing.T, p statusPage, rejected ...servers.Operation) (err error) {
	synctest.Test(t, func(t *testing.T) {
		d := &declaredCheck{Check: newCheck(t), adapter: p, rejected: rejected}
		err = errors.Join(d.checkQuietViews(), d.unstableError())
	})
	return err
}

func TestCheckListsAllExceptions(t *testing.T) {
	t.Parallel()
	applied := 0
	page := func(n *servers.Node) (map[string]string, error) {
		return map[string]string{
			"members": "3",
			"id":      n.Name,
			"time":    time.Now().String(),
			"applied": fmt.Sprint(applied),
		}, nil
	}
	reject := func(context.Context) error {
		applied++
		return workloads.ErrNoEffect
	}
	err := checkStatusPage(t, page, servers.Operation{Name: "set", Do: reject})
	require.ErrorContains(t, err, `view status needs except: ["id", "time", "applied"]`)
	require.ErrorContains(t, err, `id is "n1" on n1 but "n2" on n2`)
}

func TestCheckWaitsForLaggingView(t *testing.T) {
	t.Parallel()
	reads := 0
	require.NoError(t, checkStatusPage(t, func(*servers.Node) (map[string]string, error) {
		reads++
		return map[string]string{"keys": fmt.Sprint(min(reads, 8))}, nil
	}))
}

func TestCheckReportsUnreadableView(t *testing.T) {
	t.Parallel()
	err := checkStatusPage(t, func(*servers.Node) (map[string]string, error) { return nil, errors.New("404") })
	require.ErrorContains(t, err, "404; correct its request")
}
