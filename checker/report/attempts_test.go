package report

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// retriedDelete returns a run in which a deletion outside the counterexample has taken effect despite an error.
func retriedDelete() Data {
	put := checker.Op{ID: 1, Client: 1, Kind: checker.Put, Key: "k", Value: "1", Invoke: at(100), Return: at(110)}
	get := checker.Op{ID: 2, Client: 1, Kind: checker.Get, Key: "k", Invoke: at(300), Return: at(310)}
	put.Outcome, get.Outcome = checker.Ok, checker.Ok
	request := func(client, text string, sent, returned int) Request {
		r := Request{Client: client, Node: 1, Sent: at(sent), Returned: at(returned), Text: text, Keys: []string{"k"}}
		r.Involved = client == "c1"
		return r
	}
	refused := func(client string, node world.NodeID, sent int, did string) Attempt {
		a := Attempt{Client: client, Node: node, Call: "call", Sent: at(sent), Answered: at(sent + 1), Did: did}
		a.Answer, a.Refused = "not_leader", true
		return a
	}
	return Data{
		Verdict:    checker.FAIL,
		Violations: []checker.Violation{{Check: "linearizability", Key: "k", Ops: []checker.Op{put, get}, Wrong: 2}},
		Requests: []Request{
			request("c1", put.Call(), 100, 110), request("c2", "delete k", 150, 400), request("c1", get.Call(), 300, 310),
		},
		FollowUp: FollowUp{Inspected: &Inspected{Attempts: []Attempt{
			refused("c1", 2, 100, ""), refused("c1", 2, 102, ""), refused("c2", 3, 200, "proposed"),
		}}},
	}
}

func TestHiddenAttemptIsShownEverywhere(t *testing.T) {
	t.Parallel()
	d := retriedDelete()
	const hidden = "s3 proposed the call, and answered not_leader"
	terminal := strings.Join(d.StepLines(100), "\n")
	require.Regexp(t, "delete k.*\n +at 0.201 s, "+hidden, terminal)
	require.NotContains(t, terminal, "s2 received")
	require.Contains(t, Issue(d), hidden)
	require.Contains(t, Issue(d), "at 0.101 s, s2 received the call, and answered not_leader (2 times)")

	var story strings.Builder
	require.NoError(t, WriteStory(&story, d, nil, ""))
	require.Contains(t, story.String(), hidden)
	steps, _ := listSteps(&d)
	require.Contains(t, string(newDrawing(&d, steps).SVG), "s3 proposed")
}

func TestAttemptAtThePreviousResponseBelongsToTheNextRequest(t *testing.T) {
	t.Parallel()
	d := retriedDelete()
	require.Empty(t, d.attemptsOf("c2", timeRange{from: at(150), to: at(200) + 2}))
	require.Len(t, d.attemptsOf("c2", timeRange{from: at(200) + 3, to: at(400)}), 1)
}

func TestLastInjectedErrorOfTheFailedNodeIsAStep(t *testing.T) {
	t.Parallel()
	d := retriedDelete()
	injected := func(seconds float64, node world.NodeID, text string) world.FaultRecord {
		return world.FaultRecord{
			AtS: seconds, HealS: seconds, Nodes: []world.NodeID{node}, Description: text, InjectedError: true,
		}
	}
	d.Faults = []world.FaultRecord{
		injected(0.01, 1, "EIO first"), injected(0.02, 1, "EIO in a sync"), injected(0.03, 2, "EIO elsewhere"),
		injected(0.9, 1, "EIO later"),
	}
	require.Contains(t, d.StepLines(100)[0], "EIO in a sync")
	require.Equal(t, 1, strings.Count(strings.Join(d.StepLines(100), "\n"), "EIO"))
}
