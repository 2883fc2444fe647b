package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/world"
)

func TestDiagramOfSlowRequestShowsItsRepetition(t *testing.T) {
	t.Parallel()
	messages := make([]Message, 200)
	for i := range messages {
		messages[i] = Message{Sent: world.Time(i + 1), From: "n1", To: "n2", Text: fmt.Sprint("append ", i)}
	}
	messages[100].Text, messages[100].About = "forward again", "k"
	request := reportStep{timeRange: timeRange{from: 1, to: 151}, Kind: stepRequest}
	var d Data
	d.Inspected = &Inspected{Messages: messages}
	g := newPathDiagram(&d, []reportStep{request})
	texts := xslices.Map(g.Rows, func(r diagramRow) string { return r.Text })
	require.Len(t, texts, requestRows)
	require.Subset(t, texts, []string{"append 0", "forward again", "append 149"})
}

// pathOf returns a line for each arrow in the diagram of the counterexample.
func pathOf(d *Data) []string {
	steps, _ := listSteps(d)
	return xslices.Map(newPathDiagram(d, steps).Rows, func(r diagramRow) string {
		parties, _, _ := strings.Cut(r.Detail, ":")
		return parties + ": " + r.Text
	})
}

func TestPathFollowsTheNetworkInsteadOfTheClient(t *testing.T) {
	t.Parallel()
	d := retriedDelete()
	answered := func(node, via world.NodeID, sent, answered int, answer string) Attempt {
		return Attempt{
			Client: "c1", Node: node, Via: via, Text: "PUT k", Answer: answer, Refused: answer == "307",
			Sent: at(sent), Arrived: at(sent + 1), Answered: at(answered), Returned: at(answered + 1),
		}
	}
	d.Requests[0].Returned, d.Violations[0].Ops[0].Return = at(200), at(200)
	d.Inspected.Attempts = []Attempt{
		{Client: "c1", Node: 4, Text: "PUT k", Sent: at(100), Loss: "cut"},
		answered(1, 0, 102, 104, "307"), answered(2, 0, 106, 150, "200"), answered(3, 2, 108, 110, "200"),
	}
	d.Inspected.Attempts[3].Returned = at(149)
	d.Inspected.Messages = []Message{{Sent: at(103), From: Clients, To: "s1", Text: "of another client"}}
	require.Contains(t, d.StepLines(100)[0], "c1 to s3 via s2: put k")
	require.Equal(t, []string{
		"c1 to s4: PUT k [cut]", "c1 to s1: PUT k", "s1 to c1: 307", "c1 to s2: PUT k", "s2 to s3: PUT k",
		"s3 to s2: 200 [took 39ms]", "s2 to c1: 200", "c1 to s1: get k", "s1 to c1: no response",
	}, pathOf(&d))
}

func TestPathInRealTimeHasWhatTheClientsSaw(t *testing.T) {
	t.Parallel()
	d := staleAfterSplit()
	d.Violations[0].Ops[0].Store = 0
	require.Equal(t, []string{"c2 to s1: get k", `s1 to c2: "old"`}, pathOf(&d))
}
