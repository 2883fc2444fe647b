package process

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/simproc"
)

func TestExplainWait(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := New(Config{})
	s.explainWait(&out)
	s.notReady.Store(new(errors.New("n1: connection refused")))
	s.explainWait(&out)
	s.ready.Store(true)
	s.explainWait(&out)
	require.Equal(t, "waiting at most 1m0s for the nodes: n1: connection refused\n", out.String())
}

func TestStartAdvice(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{}) // which starts no process here
	advice, _ := s.startAdvice()
	require.Empty(t, advice)
	m.args = []string{"db", "a b"}
	advice, _ = s.startAdvice()
	require.Contains(t, advice, "the client's port")

	const command = "\n" + `the command of n1 was ["db" "a b"]`
	m.lastExits.Store(&exitHistory{consecutive: 1})
	advice, isMistake := s.startAdvice()
	require.Equal(t, command, advice, "the client is not why a node exits")
	require.False(t, isMistake)

	m.lastExits.Store(&exitHistory{consecutive: 1, errors: []string{"unknown flag: -a", "fatal: giving up"}})
	advice, isMistake = s.startAdvice()
	require.Equal(t, "\nthe first errors in the log of n1:\n    unknown flag: -a\n    fatal: giving up"+command+
		"\nthe server rejects its options; correct them in start, files or -args", advice)
	require.True(t, isMistake)
}

func TestOnlyHangAtStartEndsSimulation(t *testing.T) {
	t.Parallel()
	starting := new(simulationHost)
	ready := &simulationHost{ready: true}
	starting.noteExit("/bin/db", "exit status 1")
	require.NoError(t, starting.hung)
	starting.noteExit("/bin/db", simproc.HungStatus)
	require.ErrorContains(t, starting.hung, "db hung at its start")
	ready.noteExit("/bin/db", simproc.HungStatus)
	require.NoError(t, ready.hung, "a later hang may be a bug of the server")
}

func TestCheckReportsFirstError(t *testing.T) {
	t.Parallel()
	c := &setupCheck{sys: New(Config{}), began: time.Now()}
	errs := []error{errors.New("cause"), harness.Permanent(errors.New("consequence"))}
	err := c.retry(commandTimeout, &Node{Name: "n1"}, func(context.Context) (err error) {
		err = errs[0]
		errs = errs[1:]
		return err
	})
	require.EqualError(t, err, "client of n1: consequence (the first attempt failed with: cause)")
	require.True(t, harness.IsPermanent(err))
}
