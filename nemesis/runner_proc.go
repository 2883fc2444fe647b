package nemesis

import (
	"time"

	"ordeal/world"
)

// overrunMax is how long after the end of the run a fault may still wait or remain active. A
// fault's own timeouts do not suffice, because they add up and grow with the target's election
// time.
const overrunMax = 20 * time.Second

// faultProc is the proc on which the runner calls a fault's apply. It bounds all of the fault's
// waits together, and records when the fault began.
type faultProc struct {
	world.Proc
	// began becomes the start in the fault's record; see markBegin.
	began world.Time
	// deadline is when a sleeping fault is interrupted.
	deadline world.Time
	// applying is set during apply.
	applying bool
	// interrupted is set once apply has reached the deadline.
	interrupted bool
}

// Sleep implements world.Proc. If d extends past the deadline, it sleeps until then and unwinds
// the stack to apply.
func (p *faultProc) Sleep(d time.Duration) {
	if left := p.deadline.Sub(p.Now()); p.applying && d > left {
		p.Proc.Sleep(max(left, 0))
		p.interrupted = true
		panic("nemesis: fault interrupted")
	}
	p.Proc.Sleep(d)
}

// apply injects f, and turns an interruption into evidence.
func (p *faultProc) apply(f Fault, t Target) (e Evidence, err error) {
	p.applying = true
	defer func() {
		p.applying = false
		if p.interrupted {
			_ = recover()
			e = withoutEffect("interrupted %v after the end of the run", overrunMax)
		}
	}()
	return attempt(p, t, f)
}

// markBegin dates the fault that runs on p to the current time. A fault calls it after waiting for
// a precondition, before it affects the target.
func markBegin(p world.Proc) {
	if f, ok := p.(*faultProc); ok {
		f.began = p.Now()
	}
}

// markCrash dates the fault that runs on p to its power loss, if the target delayed that. called is
// the time of the call that returned lost.
func markCrash(p world.Proc, called world.Time, lost LostWrites) {
	if f, ok := p.(*faultProc); ok && lost.Delay > 0 {
		f.began = called.Add(lost.Delay)
	}
}

// patience returns how long the fault on p may wait for an opportunity: the given number of election
// times, but not beyond the end of the run. It is 0 if waiting would delay other faults.
func patience(p world.Proc, t Target, elections time.Duration) time.Duration {
	f, ok := p.(*faultProc)
	if !ok || !has[Concurrent](t) {
		return 0
	}
	untilEnd := f.deadline.Sub(p.Now()) - overrunMax
	return min(elections*ElectionOf(t), untilEnd)
}
