package traffic

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/simproc"
	"ordeal/world"
)

func TestResponsesArePairedWithTheirRequests(t *testing.T) {
	t.Parallel()
	w := newWire(t)
	w.request([]byte("GET /a HTTP/1.1\r\nHost: b\r\n\r\n"))
	w.request([]byte("GET /b HTTP/1.1\r\nHost: b\r\n\r\n"))
	w.respond([]byte("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"))
	_, calls := w.Messages(0, (*simproc.Node).Name)
	require.Equal(t, []string{"GET /a: 404 Not Found", "GET /b: "},
		xslices.Map(calls, func(c Call) string { return c.Request.Text + ": " + c.Response.Text }))
}

const ms = world.Time(time.Millisecond)

// exchange returns a call whose messages each take a millisecond. Its times are in milliseconds.
func exchange(from, to, text string, sent, answered world.Time) Call {
	return Call{
		Request:  report.Message{From: from, To: to, Text: text, About: text, Sent: sent * ms, Arrived: (sent + 1) * ms},
		Response: report.Message{From: to, To: from, Text: "response", Sent: answered * ms, Arrived: (answered + 1) * ms},
	}
}

// routeOf describes the attempts of the first of some operations.
func routeOf(ops []checker.Op, calls ...Call) []string {
	page := &report.Data{
		Nodes:      []report.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}},
		History:    &checker.History{Ops: ops},
		Violations: []checker.Violation{{Ops: ops[:1]}},
	}
	return xslices.Map(Attempts(page, calls), func(a report.Attempt) string {
		return fmt.Sprintf("%d>%d refused=%t", a.Via, a.Node, a.Refused)
	})
}

func TestAttemptsFollowRedirectsAndForwards(t *testing.T) {
	t.Parallel()
	ops := []checker.Op{
		{Client: 1, Kind: checker.Put, Key: "a/b", Value: "c1-1", Invoke: 10*ms + 1, Return: 30 * ms, Outcome: checker.Ok},
		{Client: 2, Kind: checker.Put, Key: "a/b", Value: "c2-1", Invoke: 10*ms + 1, Return: 30 * ms, Outcome: checker.Ok},
	}
	const own, other = "PUT /a%2Fb c1-1", "PUT /a%2Fb c2-1"
	require.Equal(t, []string{"0>1 refused=true", "0>2 refused=false", "2>3 refused=false"}, routeOf(ops,
		exchange(report.Clients, "n1", own, 10, 12), exchange(report.Clients, "n3", other, 10, 29),
		exchange(report.Clients, "n2", own, 15, 29), exchange("n2", "n3", own, 17, 20), exchange("n3", "n1", other, 19, 21)))
}

func TestCallThatFitsTwoOperationsIsOmitted(t *testing.T) {
	t.Parallel()
	ops := []checker.Op{
		{Client: 1, Kind: checker.Get, Key: "k", Invoke: 10*ms + 1, Return: 30 * ms, Outcome: checker.Ok},
		{Client: 2, Kind: checker.Get, Key: "k", Invoke: 11 * ms, Return: 40 * ms, Outcome: checker.Ok},
	}
	get := func(to string, sent, answered world.Time) Call {
		return exchange(report.Clients, to, "GET /k", sent, answered)
	}
	require.Equal(t, []string{"0>2 refused=false"}, routeOf(ops, get("n1", 11, 39), get("n3", 15, 20), get("n2", 25, 29)))
}

func TestEqualRequestsHaveEqualForwards(t *testing.T) {
	t.Parallel()
	ops := []checker.Op{
		{Client: 1, Kind: checker.Get, Key: "k", Invoke: 10 * ms, Return: 30 * ms, Outcome: checker.Ok},
		{Client: 2, Kind: checker.Get, Key: "k", Invoke: 11 * ms, Return: 40 * ms, Outcome: checker.Ok},
	}
	routeWith := func(first, second string) []string {
		return routeOf(ops, exchange(report.Clients, "n1", "GET /k", 10, 29), exchange(report.Clients, "n1", "GET /k", 11, 39),
			exchange("n1", first, "GET /k", 13, 20), exchange("n1", second, "GET /k", 14, 21))
	}
	require.Equal(t, []string{"0>1 refused=false", "1>2 refused=false"}, routeWith("n2", "n2"))
	require.Equal(t, []string{"0>1 refused=false"}, routeWith("n2", "n3"), "either may be its own")
}
