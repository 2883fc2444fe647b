package workloads

// register works on a few hot keys in different regions. Checkers find most in it: many clients read what others are
// writing.
func register(c *Ctx) {
	r := &registerClient{hotSet: c.newHotSet("/r")}
	c.loop(r.step)
}

type registerClient struct {
	hotSet
	// at is the slot of a reader for the next stay operations.
	at, stay int
}

// visitKey is a key that is used now and then, in any part of the key space.
func (g grid) visitKey(bucket int) string { return g.key(bucket, "/v") }

// registerWrites are the writes of a client of register. The other operations read the hot key.
var registerWrites = writeMix{put: 30, cas: 13, compareAndDelete: 6, delete: 1, wrong: 25}

const (
	// registerRetiredPct is the percentage of operations that read a retired key.
	registerRetiredPct = 2
	// registerStayLog bounds the reads for which a reader stays at a key: less than 2 to the power of it.
	registerStayLog = 10
	// registerVisitPct is how many operations go to any region, if there are so many that hot keys never reach most
	// of them. A visit wakes a hibernating region.
	registerVisitPct = 20
)

func (r *registerClient) step() {
	if r.grid == fine && r.Rand.IntN(100) < registerVisitPct {
		r.act(r.grid.visitKey(r.Rand.IntN(int(r.grid))), new(nothing))
		return
	}
	r.act(r.use(r.slot(len(r.slots))))
}

// slot chooses the next key. A reader stays at one for a while: if it changed keys all the time, it would soon wait
// for a part of the cluster that does not answer, and miss the stale answers of a deposed leader.
func (r *registerClient) slot(slots int) int {
	if !r.reads() {
		return r.Rand.IntN(slots)
	}
	if r.stay == 0 {
		r.at, r.stay = r.Rand.IntN(slots), 1<<r.Rand.IntN(registerStayLog)
	}
	r.stay--
	return r.at
}

// act makes one operation, and updates *last, the client's knowledge of the key.
func (r *registerClient) act(key string, last *keyState) {
	d := r.roll()
	if d.in(registerRetiredPct) && !r.reads() && len(r.Keys.retired) > 0 {
		r.getRetired()
	} else if r.reads() || !r.tryWrite(d, registerWrites, key, last) {
		*last = r.get(key)
	}
}

// neverWritten is a value that no client writes.
const neverWritten = "none"

// guess returns what a compare expects of a key: its last known state, or in some percent of the cases something
// else. An unknown key is expected to be absent, since most are unknown when they are new.
func (c *Ctx) guess(last keyState, wrongPct int) keyState {
	switch {
	case c.Rand.IntN(100) >= wrongPct:
		return last
	case last.found && c.Rand.IntN(2) == 0:
		return nothing
	default:
		return present(neverWritten)
	}
}
