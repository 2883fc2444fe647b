package audit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportKeepsTheFirstMismatch(t *testing.T) {
	t.Parallel()
	var r Report
	Equal(&r, "the counter", 2, "the length", 2)
	AtMost(&r, "the applied index", 7, "the commit index", 7)
	Zero(&r, "the queue length", 0, "after a step")
	require.Nil(t, r.Mismatch)

	r.About(Region, 5)
	AtMost(&r, "the applied index", 8, "the commit index", 7)
	r.AboutNode()
	Equal(&r, "the counter", 3, "the length", 2)
	require.Equal(t, "for region 5, the applied index is 8, but the commit index is only 7", r.Mismatch.String())
	require.Equal(t, 5, r.Work)
}

func TestMismatchNamesBothValues(t *testing.T) {
	t.Parallel()
	var unequal, nonzero Report
	Equal(&unequal, "the counter", 3, "the length", 2)
	require.Equal(t, "the counter is 3, but the length is 2", unequal.Mismatch.String())
	Zero(&nonzero, "the queue length", 1, "after a step")
	require.Equal(t, "the queue length is 1 after a step, but must be 0", nonzero.Mismatch.String())
}

// fixedNode is a node whose audit costs the same work every time.
type fixedNode int

func (n fixedNode) Audit(r *Report) { r.Visit(int(n)) }

func TestPacerAuditsLargeNodesLessOften(t *testing.T) {
	t.Parallel()
	audits := func(node Node) (n int) {
		var pacer Pacer
		for range 100 {
			if pacer.AfterStep(node, 10) != nil {
				n++
			}
		}
		return n
	}
	require.Equal(t, 100, audits(fixedNode(10)))
	require.Equal(t, 5, audits(fixedNode(200)))
}
