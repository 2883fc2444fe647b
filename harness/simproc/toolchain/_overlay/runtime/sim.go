// Package runtime gets what a simulated process has instead of real time and real chance. All of the program, from the
// first init of a package on, runs in one bubble of testing/synctest, whose timers and draws follow from the seed. The
// rule behind each edit: what takes memory or chance at a moment that real time decides spoils replay, since maps go by
// addresses.
package runtime

import (
	"internal/runtime/sys"
	"internal/stringslite"
	"unsafe"
)

// simOn is set before anything else happens, and stays as it is.
var simOn bool

// simArgs is what the environment says: SIM="SEED TIME PAUSE NOTES".
var simArgs struct {
	seed uint64
	// time is that of the start, in ns since 1970.
	time uint64
	// pause holds a goroutine up at one of so many allocations; 0 means never.
	pause uint64
	// notes, if not 0, has each draw and each allocation written to file descriptor 5.
	notes uint64
}

var (
	simChance uint64 // state of simDraw
	simDriver *g     // the goroutine that takes turns is never held up
	simHeld   int    // nor is whoever has what it needs
	simChans  uintptr
	simCaches uint32
)

func simStarted() bool { return simOn }

// simReadEnvironment is called before the runtime has its own view of the environment.
func simReadEnvironment() {
	const prefix = "SIM="
	for i := argc + 1; argv_index(argv, i) != nil; i++ {
		p := argv_index(argv, i)
		s := unsafe.String(p, findnull(p))
		if !stringslite.HasPrefix(s, prefix) {
			continue
		}
		simOn = true
		args := [...]*uint64{&simArgs.seed, &simArgs.time, &simArgs.pause, &simArgs.notes}
		field := 0
		for _, c := range []byte(s[len(prefix):]) {
			if c == ' ' {
				field++
			} else {
				*args[field] = *args[field]*10 + uint64(c-'0')
			}
		}
	}
}

// simDraw is splitmix64.
//
//go:nosplit
func simDraw() uint64 {
	if simArgs.notes != 0 {
		simNote(0)
	}
	simChance += 0x9e3779b97f4a7c15
	z := simChance
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// simRandn is cheaprandn for what the program can see.
func simRandn(n uint32) uint32 {
	if simOn && getg().bubble != nil {
		return uint32(uint64(uint32(simDraw())) * uint64(n) >> 32)
	}
	return cheaprandn(n)
}

// simCheaprand is cheaprand for caches that take memory.
func simCheaprand() uint32 {
	if !simOn {
		return cheaprand()
	}
	if getg().bubble == nil {
		return 1
	}
	simCaches++
	return simCaches * 0x9e3779b1 >> 9
}

// simShuffle says whether a goroutine that could run next has to queue, which is so in half of all runs now and then.
func simShuffle(gp *g) bool {
	return simOn && simArgs.seed&1 == 1 && gp.bubble != nil && simDraw()&1 == 0
}

// simIdle says whether time may go on while a goroutine waits for w: who has the lock may be asleep.
func simIdle(w waitReason) bool {
	return simOn && (w == waitReasonSyncMutexLock || w == waitReasonSyncRWMutexLock || w == waitReasonSyncRWMutexRLock ||
		w == waitReasonSyncWaitGroupWait || w == waitReasonIOWait)
}

// simChan numbers channels, since selects lock them in the order of sortkey.
func simChan() uintptr {
	simChans++
	return simChans
}

// simBubble is the one that the program lives in.
var simBubble *synctestBubble

// simNow is the simulated time, also for goroutines of the runtime.
//
//go:nosplit
func simNow() int64 {
	if simBubble == nil {
		return int64(simArgs.time)
	}
	return simBubble.now
}

// simAhead is how far the wall clock is ahead of simNow, which never jumps.
var simAhead int64

func simSetAhead(ns int64) { simAhead = ns }

func simSetChance(state uint64) { simChance = state }

//go:nosplit
func simWallNow() int64 { return simNow() + simAhead }

// simTime is what package time gets.
func simTime() (sec int64, nsec int32, mono int64) {
	wall := simWallNow()
	return wall / 1e9, int32(wall % 1e9), simNow()
}

// simNext says when the next timer is due.
func simNext() int64 {
	simFlushNotes()
	return simBubble.timers.wakeTime()
}

func simWait() { synctestWait() }

// simSleep takes no time for goroutines of the runtime, which live in real time.
func simSleep(ns int64) {
	if ns > 0 && getg().bubble != nil {
		timeSleep(ns)
	}
}

// simJump has all timers that are due until a later time fire at that time.
func simJump(now int64) {
	b := simBubble
	if now <= b.now {
		return
	}
	b.now = now
	gp := getg()
	systemstack(func() {
		curg := gp.m.curg
		gp.m.curg = nil
		b.timers.check(now, b)
		gp.m.curg = curg
	})
}

// simCollect runs the collector when memory has grown, at a moment that follows from the seed.
func simCollect() {
	const least = 64 << 20
	if gcController.heapLive.Load() < max(2*simLive, least) {
		return
	}
	GC()
	for range 10 {
		Gosched() // what waits for the collector to clean up comes first
	}
	synctestWait()
	simLive = gcController.heapLive.Load()
}

var simLive uint64

// simFatal ends the process because it asks for what is not simulated. The scheduler knows the exit code.
func simFatal(what string) {
	print("simproc: ", what, " is not simulated. The program asks for it here:\n")
	pc, sp, gp := sys.GetCallerPC(), sys.GetCallerSP(), getg()
	systemstack(func() { traceback(pc, sp, 0, gp) })
	exit(97)
}

// simEnding is called before the process ends.
var simEnding func()

func simAtEnd(f func()) { simEnding = f }

// simEnd calls it, unless the runtime itself is at fault: then no code of Go can run any more.
//
//go:yeswritebarrierrec
func simEnd() {
	gp := getg()
	if f := simEnding; f != nil && gp == gp.m.curg && gp.m.mallocing == 0 {
		simEnding = nil
		f()
	}
}

// simDrives says that the caller is the goroutine that takes turns.
func simDrives() { simDriver = getg() }

// simHold says that the caller must not be held up, since the driver needs what it has.
func simHold(held bool) {
	if held {
		simHeld++
	} else {
		simHeld--
	}
}

// simPause is called where memory is taken, at a place where the collector might hold a goroutine up too: now and then
// it needs time, so that others come first.
func simPause() {
	if simHeld > 0 {
		return
	}
	gp := getg()
	if gp.bubble != nil && gp != simDriver && gp.m.locks == 0 && gp.m.preemptoff == "" && simDraw()%simArgs.pause == 0 {
		timeSleep(1000 << (simDraw() % 12))
	}
}

// simEnter puts the main goroutine into a new bubble, before any package's init.
func simEnter() {
	simStartThreads()
	MemProfileRate = 0
	startingStackSize = 8 << 10 // most goroutines of servers would have to grow theirs
	// The collector does all at once: how much of it is done later, and what memory that takes, goes by real time.
	debug.gcstoptheworld = 2
	// Which stacks it finds small enough to shrink differs from run to run, and so what memory is free after that.
	debug.gcshrinkstackoff = 1
	simMainGoroutine = getg()
	go synctestRun(simRoot)
	gopark(nil, nil, waitReasonZero, traceBlockForever, 1)
}

var simMainGoroutine *g

// simRoot keeps the bubble alive. It has a name outside of runtime, as the goroutines of runtime belong to no bubble.
//
//go:linkname simRoot sim.root
func simRoot() {
	simChance = simArgs.seed
	simBubble = getg().bubble
	simBubble.now = int64(simArgs.time)
	lock(&simBubble.mu)
	simBubble.total++
	simBubble.running++
	unlock(&simBubble.mu)
	simMainGoroutine.bubble = simBubble
	goready(simMainGoroutine, 0)
	gopark(nil, nil, waitReasonSelectNoCases, traceBlockForever, 1)
}

// simParked are as many threads as the runtime may ever want. Each is an object in the heap, and one that came later
// would move what comes after it.
var (
	simParked                    [8]note
	simThreadsUp, simThreadsDown int
)

func simStartThreads() {
	for range simParked {
		go simThread()
	}
	for simThreadsUp < len(simParked) {
		Gosched()
	}
	for i := range simParked {
		notewakeup(&simParked[i])
	}
	for simThreadsDown < len(simParked) {
		Gosched()
	}
}

func simThread() {
	n := &simParked[simThreadsUp]
	simThreadsUp++
	notetsleepg(n, -1)
	simThreadsDown++
}

// A note is who took memory at x, or drew chance if x is 0, when, and with which callers. Where the notes of two runs
// part, the first difference is the cause.
const (
	simNoteWords   = 12
	simNoteCallers = 3 // where they start
)

var (
	simNotes     [simNoteWords << 12]uintptr
	simNoteCount int // in words
)

//go:nosplit
func simNote(x uintptr) {
	if simNoteCount+simNoteWords > len(simNotes) {
		simFlushNotes()
	}
	note := simNotes[simNoteCount : simNoteCount+simNoteWords]
	simNoteCount += simNoteWords
	gp := getg()
	note[0], note[1], note[2] = uintptr(simNow()), uintptr(gp.goid), x
	frame := getfp()
	for i := simNoteCallers; i < simNoteWords; i++ {
		note[i] = 0
		if frame != 0 {
			note[i] = *(*uintptr)(unsafe.Pointer(frame + 8))
			frame = *(*uintptr)(unsafe.Pointer(frame))
		}
	}
}

//go:nosplit
func simFlushNotes() {
	if simNoteCount > 0 {
		write1(5, unsafe.Pointer(&simNotes[0]), int32(simNoteCount*8))
		simNoteCount = 0
	}
}
