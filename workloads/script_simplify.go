package workloads

import (
	"slices"
	"strings"

	"ordeal/checker"
)

// Simpler returns valid calls that each lack a part of c, such as a branch, a step or an option. The
// largest reductions come first. Repeating the method on its results always comes to an end.
func (c Call) Simpler() (all []Call) {
	add := func(change func(*Call)) {
		simpler := c
		change(&simpler)
		all = append(all, simpler)
	}
	switch c.Kind {
	case callSwap:
		all = append(all, Call{Kind: callPut, Key: c.Key, Value: c.Value})
	case callCompareAndDelete:
		all = append(all, Call{Kind: callDelete, Key: c.Key})
	case callExecute:
		for _, r := range c.Request.simpler() {
			add(func(s *Call) { s.Request = &r })
		}
	case callCommit:
		for _, writes := range eachWithoutOne(c.Writes) {
			add(func(s *Call) { s.Writes = writes })
		}
	case callPipeline, callConcurrently:
		for _, commands := range eachWithoutOne(c.Commands) {
			add(func(s *Call) { s.Commands = commands })
		}
	case callTransact:
		for i, keys := range eachWithoutOne(c.Keys) {
			add(func(s *Call) {
				s.Keys = keys
				if i < c.Count {
					s.Count--
				}
			})
		}
		if c.Count > 0 {
			add(func(s *Call) { s.Count-- })
		}
	}
	return all
}

// Plain returns c without padding, and without the options that only change the form of a response.
func (c Call) Plain() Call {
	c.Value = unpadded(c.Value)
	if c.Expect != nil {
		c.Expect = new(unpadded(*c.Expect))
	}
	c.Writes = slices.Clone(c.Writes)
	for i := range c.Writes {
		c.Writes[i].Value = unpadded(c.Writes[i].Value)
	}
	if c.Watch != nil {
		c.Watch = new(*c.Watch)
		c.Watch.Prev = false
		c.Watch.Fragment = false
	}
	if c.Request != nil {
		c.Request = c.Request.withSteps(func(s *RequestStep) {
			*s = RequestStep{
				Kind:     s.Kind,
				Key:      s.Key,
				End:      s.End,
				Value:    unpadded(s.Value),
				Revision: s.Revision,
				Lease:    s.Lease,
				Local:    s.Local,
			}
		})
	}
	return c
}

// unpadded returns the tag of an abbreviated value.
func unpadded(value string) string {
	tag, _, _ := strings.Cut(value, "+")
	return tag
}

// eachWithoutOne returns a copy of list for each element, without that element. It returns no empty
// list.
func eachWithoutOne[T any](list []T) (all [][]T) {
	if len(list) < 2 {
		return nil
	}
	for i := range list {
		all = append(all, slices.Delete(slices.Clone(list), i, i+1))
	}
	return all
}

func (r Request) simpler() (all []Request) {
	if len(r.Else) > 0 {
		all = append(all, Request{Txn: true, Then: r.Then})
	}
	if len(r.If) > 0 {
		all = append(all, Request{Txn: true, Then: r.Else})
	}
	if r.Txn && len(r.Else) == 0 && len(r.Then) == 1 {
		all = append(all, Request{Then: r.Then})
	}
	for _, conditions := range eachWithoutOne(r.If) {
		all = append(all, Request{Txn: true, If: conditions, Then: r.Then, Else: r.Else})
	}
	for _, steps := range simplerBranches(r.Then) {
		all = append(all, Request{Txn: r.Txn, If: r.If, Then: steps, Else: r.Else})
	}
	for _, steps := range simplerBranches(r.Else) {
		all = append(all, Request{Txn: true, If: r.If, Then: r.Then, Else: steps})
	}
	return all
}

// simplerBranches returns branches without one step, or without the lease of one put.
func simplerBranches(steps []RequestStep) [][]RequestStep {
	all := eachWithoutOne(steps)
	for i, s := range steps {
		if s.Kind == checker.Put && s.Lease != 0 {
			branch := slices.Clone(steps)
			branch[i].Lease = 0
			all = append(all, branch)
		}
	}
	return all
}
