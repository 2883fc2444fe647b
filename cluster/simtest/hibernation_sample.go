package simtest

import (
	"time"

	"ordeal/cluster"
	"ordeal/world"
)

var checkHibernation = phaseCheck("idle regions do not hibernate",
	"An idle region costs no ticks.")

// HibernationSample is how many peers hibernated at a moment of the run, on stores that were up.
type HibernationSample struct {
	// When is one of the moments below.
	When   string `json:"when"`
	Asleep int    `json:"hibernating"`
	Peers  int    `json:"peers"`
}

// The moments: before clients and faults begin, when both have ended, and at the end of the run.
const (
	RestStart = "start"
	RestChaos = "chaos"
	RestEnd   = "end"
)

const (
	// restMax is how long thousands of unused regions may take to hibernate, in virtual time.
	restMax = 60 * time.Second
	// restPct is the share of their peers that must hibernate then, in percent. The rest is for regions that PD is
	// moving.
	restPct = 90
)

// advance lets virtual time pass.
func (r *run) advance(d time.Duration) { r.Await(func() bool { return true }, d) }

// do runs a proc with this name and waits until it ends, for limit at most.
func (r *run) do(who string, limit time.Duration, what func(world.Proc)) {
	done := false
	r.w.Go(cluster.SetupNode, who, func(p world.Proc) {
		what(p)
		done = true
	})
	r.Await(func() bool { return !done }, limit)
}

// noteHibernating records how many peers hibernate.
func (r *run) noteHibernating(when string) {
	asleep, peers := r.cluster.CountHibernating()
	r.rests = append(r.rests, HibernationSample{When: when, Asleep: asleep, Peers: peers})
}

// awaitMostHibernate waits until most regions hibernate, if there are so many that a run can't afford them awake for
// long: then hibernation is as much a requirement as answers are.
func (r *run) awaitMostHibernate(when string) {
	enough := func() bool {
		asleep, peers := r.cluster.CountHibernating()
		return asleep*100 >= peers*restPct
	}
	if r.cfg.Regions > manyRegions {
		r.countChecks(checkHibernation, 1)
		end := r.w.Now().Add(restMax)
		for !enough() && r.w.Now() < end {
			r.advance(progressStep)
		}
		if asleep, peers := r.cluster.CountHibernating(); !enough() {
			r.violate(checkHibernation, "only %d of %d peers hibernate after %v without work (%s)", asleep, peers, restMax, when)
		}
	}
	r.noteHibernating(when)
}
