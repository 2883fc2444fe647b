package harness

import (
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// procClients implements target.ClientFaults for a simulated world of actors. Its clients reach the
// nodes only through the calls of their procs, so the faults apply to these calls.
type procClients struct {
	// spawn starts the proc that delivers a late request.
	spawn func(func(world.Proc))
	// faults holds the active faults.
	faults []*procFault
}

// procFault is an active fault of one client.
type procFault struct {
	world.ClientFault
	client int
	// calls counts the client's calls since the fault began.
	calls uint64
	// affected is the result of HealClient.
	affected uint64
	// deliver sends the request that the fault has held back, and is nil if there is none.
	deliver func(world.Proc)
}

// DisturbClient implements target.ClientFaults.
func (pc *procClients) DisturbClient(client int, f world.ClientFault) error {
	active := &procFault{ClientFault: f, client: client}
	if f.Kind == world.ClientPause || f.Kind == world.ClientKill {
		active.affected = 1
	}
	pc.faults = append(pc.faults, active)
	return nil
}

// HealClient implements target.ClientFaults.
func (pc *procClients) HealClient(client int, kind world.ClientFaultKind) (affected uint64) {
	f := pc.find(client, kind)
	pc.faults = xslices.Without(pc.faults, f)
	if f.deliver != nil {
		pc.spawn(f.deliver)
	}
	return f.affected
}

// find returns an active fault of a client, or nil.
func (pc *procClients) find(client int, kind world.ClientFaultKind) *procFault {
	return xslices.Find(pc.faults, func(f *procFault) bool { return f.client == client && f.Kind == kind })
}

// faultyProc is the proc of a client, with its faults.
type faultyProc struct {
	world.Proc
	all    *procClients
	client int
}

// resumePollInterval is the interval at which a paused client checks whether it may continue.
const resumePollInterval = 10 * time.Millisecond

// Call implements world.Proc.
func (p faultyProc) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	p.awaitResume()
	defer p.awaitResume()
	if p.isAbsent() {
		p.Sleep(timeout)
		return nil, world.ErrTimeout
	}
	if late := p.interruption(world.ClientLateRequest); late != nil {
		held := slices.Clone(request)
		late.deliver = func(from world.Proc) { _, _ = from.Call(to, held, timeout) } // the client has given up
		p.Sleep(timeout)
		return nil, world.ErrTimeout
	}
	reply, err := p.Proc.Call(to, request, timeout)
	if err == nil && (p.isAbsent() || p.interruption(world.ClientLostResponse) != nil) {
		return nil, world.ErrReset
	}
	return reply, err
}

// awaitResume returns once the client is not paused.
func (p faultyProc) awaitResume() {
	for p.all.find(p.client, world.ClientPause) != nil {
		p.Sleep(resumePollInterval)
	}
}

// isAbsent reports whether the client is killed or cut off. In the latter case, it counts a dropped
// message.
func (p faultyProc) isAbsent() bool {
	if cut := p.all.find(p.client, world.ClientCut); cut != nil {
		cut.affected++
		return true
	}
	return p.all.find(p.client, world.ClientKill) != nil
}

// interruption counts a call, and returns the fault of a kind that has been waiting for it, or nil.
func (p faultyProc) interruption(kind world.ClientFaultKind) *procFault {
	f := p.all.find(p.client, kind)
	if f == nil {
		return nil
	}
	if f.calls++; f.calls != f.Nth {
		return nil
	}
	f.affected++
	return f
}
