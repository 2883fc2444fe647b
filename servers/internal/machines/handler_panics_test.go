package machines

import (
	"log"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/nodelog"
	"ordeal/world"
)

// logOfPanic returns the log of a real server whose handler has panicked with a value.
func logOfPanic(t *testing.T, value any) (lines []nodelog.Line) {
	var output strings.Builder
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(value) }))
	server.Config.ErrorLog = log.New(&output, "", log.LstdFlags)
	server.Start()
	_, err := server.Client().Get(server.URL)
	require.Error(t, err)
	server.Close()
	// The harness is never blamed, so the handler needs another package.
	text := strings.ReplaceAll(output.String(), reflect.TypeFor[incident]().PkgPath(), "example.com/server")
	for line := range strings.Lines(text + "later output") {
		lines = append(lines, nodelog.Line{Text: strings.TrimSpace(line)})
	}
	return lines
}

func TestPanicOfHandlerIsAnIncident(t *testing.T) {
	t.Parallel()
	in, found := firstHandlerPanic("n1", logOfPanic(t, "no such lock"))
	require.True(t, found)
	require.Equal(t, "Panic on n1: no such lock", in.Headline)
	require.Contains(t, in.Check, "handler_panics_test.go")
	require.NotContains(t, in.Stack, "later output")

	_, found = firstHandlerPanic("n1", logOfPanic(t, http.ErrAbortHandler))
	require.False(t, found)
}

func TestOnlyItsOwnBadDiskExcusesAHandler(t *testing.T) {
	t.Parallel()
	const disk = world.DiskImpaired
	for name, c := range map[string]struct {
		impairment world.Impairment
		excuses    bool
	}{
		"errors":        {world.Impairment{Kind: disk, Node: 1, FromS: 2, ToS: 3}, true},
		"later errors":  {world.Impairment{Kind: disk, Node: 1, FromS: 61, ToS: 62}, false},
		"other node":    {world.Impairment{Kind: disk, Node: 2, FromS: 2, ToS: 3}, false},
		"pause":         {world.Impairment{Kind: world.NodePaused, Node: 1, FromS: 50, ToS: 60}, false},
		"slow":          {world.Impairment{Kind: disk, Node: 1, Bounded: true, DelayS: 1, ToS: 60}, true},
		"slightly slow": {world.Impairment{Kind: disk, Node: 1, Bounded: true, DelayS: 0.001, ToS: 60}, false},
		"stall":         {world.Impairment{Kind: disk, Node: 1, Halts: true, FromS: 55, ToS: 59}, true},
		"brief stall":   {world.Impairment{Kind: disk, Node: 1, Halts: true, FromS: 59, ToS: 59.001}, false},
		"old stall":     {world.Impairment{Kind: disk, Node: 1, Halts: true, FromS: 2, ToS: 6}, false},
	} {
		var in incident
		in.At, in.Concerns.Nodes = world.Time(time.Minute), []world.NodeID{1}
		require.Equal(t, c.excuses, in.followsBadDisk(recordWith(c.impairment), 10*time.Second), name)
	}
}

func TestExcusedPanicOfHandlerHidesNoLaterOne(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{})
	lines := []nodelog.Line{
		{At: world.Time(5 * time.Second), Text: "http: panic serving 10.0.0.1:1: timeout"},
		{At: world.Time(time.Hour), Text: "http: panic serving 10.0.0.1:2: bug"},
	}
	stall := world.Impairment{Kind: world.DiskImpaired, Node: 1, Halts: true, ToS: 6}
	all := s.Supervisor.handlerPanicsIn(m, lines, recordWith(stall))
	require.Len(t, all, 2)
	require.NotEmpty(t, all[0].cause)
	require.Empty(t, all[1].cause)
}
