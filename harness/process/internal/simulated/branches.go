package simulated

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/world"
)

// The text of the guest's plan determines the name of its directory and its allocations, and thereby the
// whole run. Neither a cut nor a branch may change the run before its time, so both bypass the plan. The
// guest finds their times in Variable, and requests each branch from the host once it is due.

// Timing is the value of Variable.
type Timing struct {
	// CutAt is harness.Config.CutAt.
	CutAt world.Time
	// Branch is the time of the next branch, if HasBranch is set.
	Branch    nemesis.BranchTime
	HasBranch bool
}

// TimingOf returns the timing of a run that has the given cut and branches before it.
func TimingOf(cutAt world.Time, branches harness.BranchList) Timing {
	t := Timing{CutAt: cutAt}
	t.Branch, t.HasBranch = branches.Next()
	return t
}

// The text of a Timing consists of its two times, followed by one letter for the kind of its branch.
const (
	timeDigits     = 19
	noBranch       = 'n'
	absoluteBranch = 'a'
	relativeBranch = 'r'
)

// String returns a text whose length is the same for all timings, so that the guest's memory has the
// same layout.
func (t Timing) String() string {
	kind := noBranch
	switch {
	case t.HasBranch && t.Branch.Relative:
		kind = relativeBranch
	case t.HasBranch:
		kind = absoluteBranch
	}
	return fmt.Sprintf("%0*d%0*d%c", timeDigits, int64(t.CutAt), timeDigits, int64(t.Branch.At), kind)
}

// ParseTiming parses the result of Timing.String. It allocates no memory for a valid text.
func ParseTiming(text string) (Timing, error) {
	if len(text) != 2*timeDigits+1 {
		return Timing{}, fmt.Errorf("invalid %s %q", Variable, text)
	}
	cutAt, cutErr := strconv.ParseInt(text[:timeDigits], 10, 64)
	at, branchErr := strconv.ParseInt(text[timeDigits:2*timeDigits], 10, 64)
	kind := text[2*timeDigits]
	return Timing{
		CutAt:     world.Time(cutAt),
		Branch:    nemesis.BranchTime{At: time.Duration(at), Relative: kind == relativeBranch},
		HasBranch: kind != noBranch,
	}, cmp.Or(cutErr, branchErr)
}

// guestBranches is the harness.BranchSource of the guest.
type guestBranches struct {
	conn *Conn
	// timing has the time of the next branch.
	timing Timing
}

// Branches returns the source of the run's branches, given the guest's timing.
func (s *Conn) Branches(t Timing) harness.BranchSource { return &guestBranches{conn: s, timing: t} }

// Next implements harness.BranchSource.
func (b *guestBranches) Next() (nemesis.BranchTime, bool) { return b.timing.Branch, b.timing.HasBranch }

// Take implements harness.BranchSource.
func (b *guestBranches) Take() nemesis.Step {
	resp, callErr := b.conn.call(request{Do: doBranch})
	timing, text, _ := strings.Cut(string(resp.Output), "\n")
	plan, planErr := nemesis.ParsePlan(text)
	var timingErr error
	b.timing, timingErr = ParseTiming(timing)
	if err := cmp.Or(callErr, planErr, timingErr); err != nil {
		panic(fmt.Sprintf("request a branch: %v", err))
	}
	return plan.Steps[0]
}

// branch performs doBranch.
func (h *Host) branch() (output []byte) {
	branch := h.cfg.Branches.Take()
	h.world.Reseed(branch.Seed)
	return fmt.Appendf(nil, "%v\n%s", TimingOf(0 /* cutAt */, h.cfg.Branches), nemesis.FormatBranches(branch))
}
