package report

import (
	"fmt"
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
	g := newDiagram(&d, request)
	texts := xslices.Map(g.Rows, func(r diagramRow) string { return r.Text })
	require.Len(t, texts, nearRows)
	require.Subset(t, texts, []string{"append 0", "forward again", "append 149"})
}
