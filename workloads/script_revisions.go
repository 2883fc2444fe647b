package workloads

import (
	"slices"

	"ordeal/workloads/internal/timeline"
)

// scope names the sequence to which the revisions of a call belong: a stream, or "" for the store.
func (c Call) scope() string {
	if c.Kind == callSend || c.Kind == callPoll {
		return c.Key
	}
	return ""
}

// timelineOf returns the timeline of a call's revisions.
func (t *Transcript) timelineOf(c Call) *timeline.Timeline {
	if t.timelines[c.scope()] == nil {
		t.timelines[c.scope()] = &timeline.Timeline{}
	}
	return t.timelines[c.scope()]
}

// withRevisions returns a copy of c in which change has replaced each revision other than 0.
func (c Call) withRevisions(change func(int64) int64) Call {
	update := func(revision *int64) {
		if *revision != 0 {
			*revision = change(*revision)
		}
	}
	update(&c.Revision)
	if c.Watch != nil {
		c.Watch = new(*c.Watch)
		update(&c.Watch.From)
	}
	if c.Request != nil {
		c.Request = c.Request.withSteps(func(s *Step) { update(&s.Revision) })
		for i := range c.Request.If {
			update(&c.Request.If[i].Modified)
		}
	}
	return c
}

// withSteps returns a deep copy of r in which change has been applied to each step.
func (r Request) withSteps(change func(*Step)) *Request {
	r.If = slices.Clone(r.If)
	r.Then = slices.Clone(r.Then)
	r.Else = slices.Clone(r.Else)
	for _, branch := range [][]Step{r.Then, r.Else} {
		for i := range branch {
			change(&branch[i])
		}
	}
	return &r
}

// Sources returns, for each line, the indexes of the earlier lines that have created the revisions,
// leases and values to which it refers.
func (s *Script) Sources() [][]int {
	creators := map[reference]int{}
	sources := make([][]int, len(s.Lines))
	for i, l := range s.Lines {
		created, used := l.references()
		for _, r := range used {
			if creator, ok := creators[r]; ok {
				sources[i] = append(sources[i], creator)
			}
		}
		for _, r := range created {
			if _, ok := creators[r]; !ok {
				creators[r] = i
			}
		}
	}
	return sources
}

// reference identifies a revision, a lease or a value.
type reference struct {
	scope    string
	revision int64
	lease    int64
	value    string
}

// references returns what a line may have created, and what it refers to.
func (l Line) references() (created, used []reference) {
	if l.Produced != 0 {
		created = append(created, reference{scope: l.scope(), revision: l.Produced})
	}
	l.withRevisions(func(revision int64) int64 {
		used = append(used, reference{scope: l.scope(), revision: revision})
		return revision
	})
	if l.Value != "" {
		created = append(created, reference{value: l.Value})
	}
	if l.Expect != nil {
		used = append(used, reference{value: *l.Expect})
	}
	if l.Request == nil {
		return created, used
	}
	for _, s := range slices.Concat(l.Request.Then, l.Request.Else) {
		if s.Kind == Grant {
			created = append(created, reference{lease: s.Lease})
		} else if s.Lease != 0 {
			used = append(used, reference{lease: s.Lease})
		}
	}
	return created, used
}
