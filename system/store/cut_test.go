package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// cutStep sends a step of a cut for the keys before m to s1, and returns the script's output.
func cutStep(s *script, step ordealpb.CutRequest_Step, id, attempt uint64) string {
	m := s.machine(1)
	body := &ordealpb.CutRequest{Step: step, Id: id, Attempt: attempt, EndKey: []byte("m")}
	s.out.Reset()
	s.send(m, "cut", wire.Wrap(&ordealpb.Request{}, wire.Wrap(&ordealpb.AdminRequest{Context: s.context(m, 0, nil)}, body)))
	s.settle()
	return s.out.String()
}

// readCut returns the pairs in a view of s1, or the error.
func readCut(s *script, id, attempt uint64) string {
	page, err := s.machine(1).node.cuts.read(&ordealpb.CutRequest{Id: id, Attempt: attempt, EndKey: []byte("m")})
	if err != nil {
		return err.Error()
	}
	pairs := ""
	for _, kv := range page.GetPairs() {
		pairs += fmt.Sprintf("%s=%s;", kv.GetKey(), kv.GetValue())
	}
	return pairs
}

func TestCutHoldsOnlyTheWritesOfItsRange(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1", "split region=1 key=m", "put s1 a 1")
	cutStep(s, ordealpb.CutRequest_HOLD, 1, 0)
	require.Contains(t, cutStep(s, ordealpb.CutRequest_HOLD, 2, 0), "another backup is starting")
	require.Contains(t, s.do("put s1 a 2"), "no response yet")
	require.Contains(t, s.do("put s1 z 2"), "put z 2: ok")
	require.Contains(t, s.do("get s1 a"), "get a: 1")
	require.NotContains(t, cutStep(s, ordealpb.CutRequest_RELEASE, 2, 0), "put a 2")
	require.Contains(t, cutStep(s, ordealpb.CutRequest_RELEASE, 1, 0), "put a 2: ok")

	cutStep(s, ordealpb.CutRequest_HOLD, 3, 0)
	require.Contains(t, s.do("put s1 a 3"), "no response yet")
	require.Contains(t, s.do("tick"), "put a 3: ok", "an abandoned hold must end")
}

func TestCutKeepsTheViewOfItsLatestAttempt(t *testing.T) {
	t.Parallel()
	const lost = "no longer has the view"
	s := &script{t: t}
	s.do("cluster stores=1", "mput s1 a 1 z 1")
	cutStep(s, ordealpb.CutRequest_OPEN, 1, 1)
	s.do("put s1 a 2")
	require.Equal(t, "a=1;", readCut(s, 1, 1))

	cutStep(s, ordealpb.CutRequest_OPEN, 1, 2)
	s.do("put s1 a 3")
	cutStep(s, ordealpb.CutRequest_OPEN, 1, 1) // delayed
	cutStep(s, ordealpb.CutRequest_OPEN, 1, 2) // repeated
	require.Equal(t, "a=2;", readCut(s, 1, 2))
	require.Contains(t, readCut(s, 1, 1), lost)
	cutStep(s, ordealpb.CutRequest_CLOSE, 1, 0)
	require.Contains(t, readCut(s, 1, 2), lost)

	// One view too many replaces the idlest, and the others end when nobody reads them.
	for id := range uint64(cutsMax + 1) {
		cutStep(s, ordealpb.CutRequest_OPEN, 10+id, 1)
		s.do("tick")
	}
	require.Contains(t, readCut(s, 10, 1), lost)
	require.Equal(t, "a=3;", readCut(s, 11, 1))
	s.tickAll(int(cutIdleMax / s.cfg.TickInterval))
	require.Zero(t, s.machine(1).eng.OpenViews())
}

// TestCutHoldsTheCompactionBeforeHibernation checks a proposal that is frequent among many regions.
func TestCutHoldsTheCompactionBeforeHibernation(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 hibernate=5", "put s1 a 1", "put s1 a 2")
	node := s.machine(1).node
	node.cfg.LogIdleBytes = 1
	group := node.peers[1].group
	last := group.LastIndex()
	cutStep(s, ordealpb.CutRequest_HOLD, 1, 0)
	s.tickAll(8) // within cutHoldMax
	require.Equal(t, last, group.LastIndex())
	cutStep(s, ordealpb.CutRequest_RELEASE, 1, 0)
	s.tickAll(10)
	require.Greater(t, group.LastIndex(), last)
}
