// Package checker shows how to use the checker without the harness: a test records its clients'
// operations and checks that the history is linearizable.
package checker

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// store is the system under test. It serves reads from a copy of its data. If stale is set, only
// every tenth write updates the copy.
type store struct {
	mu         sync.Mutex
	stale      bool
	data, copy map[string]string
	writes     int
}

func (s *store) put(key, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data[key] = value
	if s.writes++; !s.stale || s.writes%10 == 0 {
		s.copy[key] = value
	}
}

func (s *store) get(key string) (value string, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found = s.copy[key]
	return value, found
}

// runAndCheck runs four concurrent clients against s and checks their history. Each client has its
// own recorder. Written values are unique, so each read identifies the write that it observed.
func runAndCheck(s *store) checker.Result {
	start := time.Now()
	now := func() world.Time { return world.Time(time.Since(start)) }
	var all []*checker.Recorder
	var clients sync.WaitGroup
	for id := range 4 {
		rec := checker.NewRecorder(id)
		all = append(all, rec)
		clients.Go(func() {
			for i := range 200 {
				value := fmt.Sprintf("%d-%d", id, i)
				op := rec.Begin(checker.Op{Kind: checker.Put, Key: "k", Value: value}, now())
				s.put("k", value)
				rec.End(op, checker.Ok, now())

				op = rec.Begin(checker.Op{Kind: checker.Get, Key: "k"}, now())
				op.Read, op.Found = s.get("k")
				rec.End(op, checker.Ok, now())
			}
		})
	}
	clients.Wait()
	return checker.Check(checker.Merge(all...), checker.Options{})
}

func TestStore(t *testing.T) {
	if r := runAndCheck(&store{data: map[string]string{}, copy: map[string]string{}}); r.Verdict != checker.OK {
		t.Fatal(r.Reasons)
	}
}

func TestStaleStore(t *testing.T) {
	r := runAndCheck(&store{data: map[string]string{}, copy: map[string]string{}, stale: true})
	if r.Verdict != checker.FAIL {
		t.Fatalf("verdict = %s, want FAIL for stale reads", r.Verdict)
	}
	t.Log(r.Reasons[0])
}
