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

func TestOnlyItsOwnDiskExcusesAHandler(t *testing.T) {
	t.Parallel()
	faults := []world.FaultRecord{{Impairments: []world.Impairment{
		{Kind: world.DiskImpaired, Node: 1, FromS: 2, ToS: 3},
		{Kind: world.NodePaused, Node: 2, FromS: 2, ToS: 3},
	}}}
	require.True(t, hadBadDisk(faults, 1, world.Time(4*time.Second)))
	require.False(t, hadBadDisk(faults, 1, world.Time(time.Second)))
	require.False(t, hadBadDisk(faults, 2, world.Time(4*time.Second)))
}
