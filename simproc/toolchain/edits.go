package toolchain

import (
	"fmt"
	"strings"
)

// edits lists all patches to Go's sources. The functions that they call are defined in the overlay
// files. An edit may still apply to a new release that no longer executes it, so each names the effect by
// which TestEffectsOfEdits notices that.
//
// One overlay serves all architectures, because the go command selects files by their names.
var edits = []edit{
	// Random values from before the bubble exists (hash keys, the heap base) are fixed.
	{file: "runtime/os_linux.go", decl: "osinit", at: entry, code: "simReadEnvironment()", effect: "clocks"},
	{
		file: "runtime/os_linux.go", decl: "osinit", at: after, anchor: "numCPUStartup",
		code:   "if simOn { numCPUStartup = 1 }",
		effect: "processors",
	},
	{
		file: "runtime/rand.go", decl: "randinit", at: before, anchor: "state Init",
		code:   "if simOn { *seed = [32]byte{1} }",
		effect: "addresses",
	},
	// A second processor would run goroutines in parallel, so the program is only told of others.
	{
		file: "runtime/proc.go", decl: "schedinit", at: before, anchor: "procresize throw",
		code:   "if simOn { if sched.customGOMAXPROCS { simMaxProcs = int(procs) }; procs = 1 }",
		effect: "processors",
	},
	{file: "runtime/debug.go", decl: "NumCPU", at: entry, code: "if simOn { return simProcessors }", effect: "processors"},
	{
		file: "runtime/debug.go", decl: "GOMAXPROCS", at: entry, code: "if simOn { return simSetMaxProcs(n) }",
		effect: "processors",
	},
	{
		file: "runtime/debug.go", decl: "SetDefaultGOMAXPROCS", at: entry,
		code:   "if simOn { simMaxProcs = simProcessors; return }",
		effect: "processors",
	},
	{
		file: "runtime/rand.go", decl: "rand", at: entry, code: "if simOn && getg().bubble != nil { return simDrawOwn() }",
		effect: "randomness",
	},
	{file: "runtime/runtime2.go", decl: "g", at: field, code: "sim simGoroutine", effect: "randomness"},
	{
		file: "runtime/proc.go", decl: "newproc1", at: instead, anchor: "gostartcallfn",
		code:   "gostartcallfn(&newg.sched, simInherit(newg, callergp, fn))",
		effect: "randomness",
	},
	{file: "runtime/select.go", decl: "selectgo", at: entry, code: "cheaprandn := simRandn", effect: "select"},
	{
		file: "runtime/rand.go", decl: "cheaprand", at: entry, code: "if simOn { return uint32(simCheaprand()) }",
		effect: "type-caches",
	},
	{
		file: "runtime/rand.go", decl: "cheaprand64", at: entry, code: "if simOn { return int64(simCheaprand() >> 1) }",
		effect: "samples",
	},
	{file: "runtime/symtab.go", decl: "pcvalue", at: entry, code: "cheaprandn := simCacheSlot", effect: "samples"},
	// In FIPS mode, the jitter of this clock seeds crypto/rand.
	{
		file: "crypto/internal/fips140deps/time/time.go", decl: "HighPrecisionNow", at: entry,
		code: "if simStarted() { return int64(simDraw()) }", effect: "fips",
	},
	// Draw once per timer, because removal from and reinsertion into the heap is not deterministic.
	{
		file: "runtime/time.go", decl: "timer.maybeAdd", at: instead, anchor: "rand cheaprand",
		code:   "if t.rand == 0 { t.rand = 1 + simRandn(1<<31) }",
		effect: "timers",
	},
	// Select locks and waits in address order.
	{file: "runtime/chan.go", decl: "hchan", at: field, code: "simID uintptr", effect: "channel-order"},
	{
		file: "runtime/chan.go", decl: "makechan", at: after, anchor: "c elemsize Size_",
		code:   "if simOn { c.simID = simChan() }",
		effect: "channel-order",
	},
	{
		file: "runtime/select.go", decl: "hchan.sortkey", at: entry, code: "if simOn { return c.simID }",
		effect: "channel-order",
	},

	// Disable preemption and rescheduling after slow system calls.
	{file: "runtime/proc.go", decl: "main", at: instead, anchor: "newm sysmon", effect: "preemption"},
	{file: "runtime/proc.go", decl: "runExitHooks", at: entry, code: "if simOn { simEnd() }", effect: "end-at-exit"},
	{file: "runtime/panic.go", decl: "fatalpanic", at: entry, code: "if simOn { simEnd() }", effect: "end-at-panic"},
	{
		file: "runtime/panic.go", decl: "fatalthrow", at: entry,
		code:   "if simOn { simCheckCrash(sys.GetCallerPC(), sys.GetCallerSP(), simLink{}, getg()); simEnd() }",
		effect: "end-at-throw",
	},
	// The global queue has priority on every 61st tick, but ticks outside the bubble count too.
	{file: "runtime/proc.go", decl: "findRunnable", at: instead, anchor: "schedtick runq", effect: "global-queue"},
	{
		file: "runtime/proc.go", decl: "runqput", at: entry, code: "if next && simMustQueue(gp) { next = false }",
		effect: "shuffle",
	},
	{
		file: "runtime/proc.go", decl: "runqget", at: entry, code: "if simPolicy.priorityOdds != 0 { simPromote(pp) }",
		effect: "priorities",
	},
	{
		file: "runtime/runtime2.go", decl: "waitReason.isIdleInSynctest", at: entry,
		code:   "if simIdle(w) { return true }",
		effect: "idle-locks",
	},
	// Callers inline Gosched itself.
	{
		file: "runtime/proc.go", decl: "gosched_m", at: entry, code: "if simOn && simSpins(gp) { park_m(gp) }",
		effect: "spinning",
	},
	// The holder of a descriptor's lock may be sleeping, like the holder of a mutex.
	{
		file: "runtime/sema.go", decl: "poll_runtime_Semacquire", at: entry,
		code:   "if simOn { semacquire1(addr, false, semaBlockProfile, 0, waitReasonSyncMutexLock); return }",
		effect: "idle-descriptors",
	},
	// Threads take turns; see sim_threads.go.
	{file: "runtime/proc.go", decl: "mstart1", at: before, anchor: "acquirep", code: "simThreadContinues()", effect: "threads"},
	{file: "runtime/proc.go", decl: "mPark", at: before, anchor: "notesleep", code: "simThreadStops()", effect: "threads"},
	{file: "runtime/proc.go", decl: "mPark", at: after, anchor: "noteclear", code: "simThreadContinues()", effect: "threads"},
	{file: "runtime/proc.go", decl: "mexit", at: after, anchor: "mdestroy", code: "simThreadStops()", effect: "threads"},
	// Only the last instructions of a thread release its stack. It may start its successor before them.
	{
		file: "runtime/proc.go", decl: "allocm", at: before, anchor: "freeWait Load",
		code: "for simOn && freem != gp.m && freem.freeWait.Load() == freeMWait { osyield() }", effect: "threads",
	},
	// A locked thread starts others itself, because the runtime's thread for that job takes no turns.
	{file: "runtime/proc.go", decl: "startTemplateThread", at: entry, code: "if simOn { return }", effect: "threads"},
	{file: "runtime/proc.go", decl: "newm", at: instead, anchor: "lockedExt incgo", effect: "threads"},
	// A locked main thread would hand off its processor whenever the initialization waits.
	{file: "runtime/proc.go", decl: "main", at: instead, anchor: "lockOSThread", effect: "main-thread"},
	{
		file: "runtime/proc.go", decl: "unlockOSThread", at: entry,
		code:   "if simOn && getg().m.lockedInt == 0 { return }",
		effect: "main-thread",
	},
	{
		file: "runtime/proc.go", decl: "main", at: before, anchor: "firstmoduledata doInit",
		code:   "if simOn { simEnter(); simHold(true) }",
		effect: "clocks",
	},
	// Pauses would only make package initialization slow.
	{
		file: "runtime/proc.go", decl: "main", at: before, anchor: "main_main", code: "if simOn { simHold(false) }",
		effect: "allocation-pauses",
	},

	// A dump shows how long each goroutine has waited, and a debugger sees the simulated time.
	{file: "runtime/runtime2.go", decl: "g", at: field, code: "simRanAt int64; simBirth simBirth", effect: "run-times"},
	{file: "runtime/proc.go", decl: "execute", at: entry, code: "if simOn { simNoteRun(gp) }", effect: "run-times"},

	// The runtime's own clocks, which many programs use too.
	{
		file: "runtime/time_nofake.go", decl: "nanotime", at: entry, code: "if simOn { return simNow() }",
		effect: "clocks",
	},
	{
		file: "runtime/time.go", decl: "time_runtimeNow", at: entry, code: "if simOn { simReadClock(); return simTime() }",
		effect: "clocks",
	},
	// Computation takes no simulated time, but programs rely on a measured duration being positive.
	{
		file: "time/time.go", decl: "Since", at: entry,
		code:   "if runtimeIsBubbled() { if d := Now().Sub(t); d != 0 { return d }; return 1 }",
		effect: "clocks",
	},
	// The collector reads this clock for MemStats.LastGC, and libraries link to it.
	{file: "runtime/timestub.go", decl: "time_now", at: entry, code: "if simOn { return simTime() }", effect: "clocks"},
	{
		file: "runtime/time_linux_amd64.s", decl: "now<ABIInternal>", at: entry,
		code: ifSimulated("CALL\t·simTime<ABIInternal>(SB)", "RET"), effect: "clocks",
	},
	// Profiles measure waits in processor ticks, which are nanotime on arm64.
	{file: "runtime/asm_amd64.s", decl: "cputicks", at: entry, code: ifSimulated("JMP\t·simNow(SB)"), effect: "clocks"},
	// These profiles need real time. The last one would take all goroutines that it finds for running ones.
	refuse("runtime/cpuprof.go", "SetCPUProfileRate", "hz > 0", "CPU profiling"),
	refuse("runtime/trace.go", "StartTrace", "true", "runtime/trace"),
	refuse("runtime/mgc.go", "goroutineLeakGC", "true", "the profile goroutineleak"),
	// Without vgetrandom, random bytes come from the simulated system call.
	{
		file: "runtime/vgetrandom_linux.go", decl: "vgetrandomInit", at: entry, code: "if simOn { return }",
		effect: "randomness",
	},

	// Package syscall signals the readiness of simulated sockets.
	{file: "runtime/netpoll_epoll.go", decl: "netpollinit", at: entry, code: "if simOn { return }", effect: "sockets"},
	{
		file: "runtime/netpoll_epoll.go", decl: "netpollopen", at: entry, code: "if simOn { return simPollOpen(fd, pd) }",
		effect: "sockets",
	},
	{
		file: "runtime/netpoll_epoll.go", decl: "netpollclose", at: entry, code: "if simOn { return simPollClose(fd) }",
		effect: "sockets",
	},
	{
		file: "runtime/netpoll.go", decl: "netpollAdjustWaiters", at: entry, code: "if simOn { return }",
		effect: "sockets",
	},

	// This function would spin, waiting for a goroutine that does not exist.
	{
		file: "runtime/sigqueue.go", decl: "signalWaitUntilIdle", at: entry, code: "if simOn { return }",
		effect: "signals",
	},
	// Only simCollect starts collections, unless the heap grows enormously within one turn.
	{
		file: "runtime/mgcpacer.go", decl: "setGCPercent", at: entry, code: "if simOn { return simSetGCPercent(in) }",
		effect: "gc-settings",
	},
	{
		file: "runtime/mgcpacer.go", decl: "setMemoryLimit", at: entry,
		code:   "if simOn { return simSetMemoryLimit(in) }",
		effect: "gc-settings",
	},
	{
		file: "runtime/mgcpacer.go", decl: "gcControllerState.trigger", at: entry,
		code:   "if simOn { return simForcedHeap(), simForcedHeap() }",
		effect: "large-heap",
	},
	// Finalizers and cleanups are part of the program.
	{file: "runtime/runtime2.go", decl: "g", at: field, code: "simIsGuest bool", effect: "finalizers"},
	{file: "runtime/mfinal.go", decl: "runFinalizers", at: before, anchor: "reflectcall", code: "simJoin()", effect: "finalizers"},
	{file: "runtime/mfinal.go", decl: "runFinalizers", at: after, anchor: "reflectcall", code: "simLeave()", effect: "finalizers"},
	{file: "runtime/mcleanup.go", decl: "runCleanups", at: before, anchor: "call fn", code: "simJoin()", effect: "finalizers"},
	{file: "runtime/mcleanup.go", decl: "runCleanups", at: after, anchor: "call fn", code: "simLeave()", effect: "finalizers"},
	// The scavenger runs in real time and allocates.
	{
		file: "runtime/mgcscavenge.go", decl: "bgscavenge", at: before, anchor: "scavenger run",
		code:   "for simOn { scavenger.park() }",
		effect: "scavenger",
	},
	// Short-lived processes mostly touch fresh memory, and a fault per page costs more than zeroing
	// a huge page. That does not hold for arenas.
	{
		file: "runtime/mem_linux.go", decl: "sysMapOS", at: after, anchor: "mmap",
		code:   "if simOn && n < simArenaMin { sysHugePageOS(v, n) }",
		effect: "huge-pages",
	},
	{
		file: "runtime/malloc.go", decl: "memclrNoHeapPointersChunked", at: entry,
		code:   "if simOn && simRelease(x, size) { return }",
		effect: "arenas",
	},
	{
		file: "runtime/malloc.go", decl: "mallocgc", at: before, anchor: "gcBlackenEnabled deductAssistCredit",
		code:   "if simPreempts { simPreempt(simAtAllocation) }",
		effect: "allocation-pauses",
	},
	{
		file: "runtime/malloc.go", decl: "mallocgc", at: before, anchor: "gcBlackenEnabled elemsize",
		code:   "if simOn { simAllocated(uintptr(x)) }",
		effect: "notes",
	},

	// A goroutine can be preempted before it synchronizes; see also atomics.go. The other methods of package sync
	// begin with one of these, or with an atomic operation.
	pointBefore("sync/mutex.go", "Mutex.Lock", "simAtLock"),
	pointBefore("sync/mutex.go", "Mutex.TryLock", "simAtLock"),
	pointBefore("sync/rwmutex.go", "RWMutex.RLock", "simAtLock"),
	pointBefore("runtime/chan.go", "chansend", "simAtChannel"),
	pointBefore("runtime/chan.go", "chanrecv", "simAtChannel"),
	pointBefore("runtime/chan.go", "closechan", "simAtChannel"),
	pointBefore("runtime/chan.go", "chanlen", "simAtAtomic"),
	pointBefore("runtime/select.go", "selectgo", "simAtChannel"),
	pointBefore("runtime/sema.go", "notifyListAdd", "simAtAtomic"),
	pointBefore("runtime/sema.go", "notifyListNotifyOne", "simAtAtomic"),
	pointBefore("runtime/sema.go", "notifyListNotifyAll", "simAtAtomic"),
	// A goroutine that it has started or woken can also run before its next statement.
	pointAfter("runtime/proc.go", "newproc", "systemstack"),
	pointAfter("runtime/chan.go", "send", "goready"),
	pointAfter("runtime/chan.go", "recv", "goready"),
	pointAfter("runtime/chan.go", "closechan", "empty goready"),
	pointAfter("runtime/sema.go", "sync_runtime_Semrelease", "semrelease1"),
	pointAfter("runtime/sema.go", "internal_sync_runtime_Semrelease", "semrelease1"),
	pointAfter("runtime/sema.go", "notifyListNotifyOne", "readyWithTime"),
	pointAfter("runtime/sema.go", "notifyListNotifyAll", "next readyWithTime"),

	// A crash in the overlay is reported as such; see also fatalthrow.
	{
		file: "runtime/panic.go", decl: "gopanic", at: entry, code: "if simOn { simCheckPanic(e) }",
		effect: "overlay-panic",
	},
	{
		file: "runtime/signal_unix.go", decl: "fatalsignal", at: entry,
		code:   "if simOn && !c.sigFromUser() && sig != _SIGQUIT { simCheckCrash(c.sigpc(), c.sigsp(), simLinkAt(c), gp) }",
		effect: "overlay-signal",
	},
	// The simulated disk write-protects mapped files to see the stores to them.
	{
		file: "runtime/signal_unix.go", decl: "sighandler", at: entry,
		code:   "if simOn && simIsStore(sig, &sigctxt{info, ctxt}) { return }",
		effect: "mapped-files",
	},

	// Signals come from the scheduler.
	{file: "os/signal/signal_unix.go", decl: "loop", at: entry, code: "if simOn { select {} }", effect: "signals"},
	{file: "os/signal/signal_unix.go", decl: "enableSignal", at: entry, code: "if simOn { return }", effect: "signals"},
	{
		file: "os/signal/signal_unix.go", decl: "disableSignal", at: entry, code: "if simOn { return }",
		effect: "signals",
	},
	{file: "os/signal/signal_unix.go", decl: "ignoreSignal", at: entry, code: "if simOn { return }", effect: "signals"},

	// Intercept all system calls, including those of other packages.
	{
		file: "syscall/syscall_linux.go", decl: "Syscall", at: entry,
		code:   "if simOn { return simSyscall(trap, a1, a2, a3, 0, 0, 0) }",
		effect: "system-calls",
	},
	{
		file: "syscall/syscall_linux.go", decl: "Syscall6", at: entry,
		code:   "if simOn { return simSyscall(trap, a1, a2, a3, a4, a5, a6) }",
		effect: "system-calls",
	},
	{
		file: "syscall/syscall_linux.go", decl: "RawSyscall", at: entry,
		code:   "if simOn { return simSyscall(trap, a1, a2, a3, 0, 0, 0) }",
		effect: "system-calls",
	},
	{
		file: "syscall/exec_unix.go", decl: "forkExec", at: entry,
		code:   "if simOn { simRefuse(\"starting another program (os/exec)\"); return 0, ENOSYS }",
		effect: "exec",
	},
	// Package os gets the PID without calling any Go function that is not inlined. SYS_GETPID is 39
	// on amd64, and 172 on arm64.
	{
		file: "syscall/asm_linux_amd64.s", decl: "rawSyscallNoError", at: before, anchor: "SYSCALL",
		code: "\tCMPQ\tAX, $39\n\tJNE\treal\n\tCMPB\t·simOn(SB), $1\n\tJNE\treal\n" +
			"\tMOVQ\t$1, r1+32(FP)\n\tRET\nreal:\n",
		effect: "system-calls",
	},
	{
		file: "syscall/asm_linux_arm64.s", decl: "rawSyscallNoError", at: before, anchor: "SVC",
		code: "\tCMP\t$172, R8\n\tBNE\treal\n\tMOVBU\t·simOn(SB), R9\n\tCBZ\tR9, real\n" +
			"\tMOVD\t$1, R0\n\tMOVD\tR0, r1+32(FP)\n\tRET\nreal:\n",
		effect: "system-calls",
	},
	// On amd64, Gettimeofday would read the real clock through the vDSO, without a system call.
	{
		file: "syscall/asm_linux_amd64.s", decl: "gettimeofday", at: before,
		anchor: "MOVQ\truntime·vdsoGettimeofdaySym(SB), AX",
		code: "\tCMPB\t·simOn(SB), $1\n\tJNE\treal\n\tCALL\t·simGetTimeOfDay(SB)\n\tMOVQ\ttv+0(FP), DI\n" +
			"\tMOVQ\t·simTimeOfDay+0(SB), AX\n\tMOVQ\tAX, (DI)\n" +
			"\tMOVQ\t·simTimeOfDay+8(SB), AX\n\tMOVQ\tAX, 8(DI)\n" +
			"\tMOVQ\t$0, err+8(FP)\n\tRET\nreal:\n",
		effect: "clocks",
	},

	// List the interfaces of the simulated machine instead of the real ones.
	{
		file: "net/interface_linux.go", decl: "interfaceTable", at: entry,
		code:   "if simOn { return simInterfaces(ifindex), nil }",
		effect: "interfaces",
	},
	{
		file: "net/interface_linux.go", decl: "interfaceAddrTable", at: entry,
		code:   "if simOn { return simAddresses(ifi), nil }",
		effect: "interfaces",
	},
	// Hide the name of the real user.
	{file: "os/user/lookup.go", decl: "Current", at: entry, code: "if simStarted() { cache.Do(simSetCurrent) }", effect: "user"},
	// Resolve names from /etc/hosts only.
	{
		file: "net/conf.go", decl: "conf.hostLookupOrder", at: entry, code: "if simOn { return hostLookupFiles, nil }",
		effect: "names",
	},
	{
		file: "net/conf.go", decl: "conf.addrLookupOrder", at: entry, code: "if simOn { return hostLookupFiles, nil }",
		effect: "names",
	},
}

// refuse returns the edit that reports a feature as unsupported if a function is called while a
// condition holds.
func refuse(file, decl, condition, feature string) edit {
	code := fmt.Sprintf("if simOn && %s { simFatal(%q) }", condition, feature)
	return edit{file: file, decl: decl, at: entry, code: code, effect: decl}
}

// ifSimulated returns code for amd64 that executes some instructions only in a simulation.
func ifSimulated(instructions ...string) string {
	return "\tCMPB\t·simOn(SB), $1\n\tJNE\treal\n\t" + strings.Join(instructions, "\n\t") + "\nreal:\n"
}

// pointBefore returns the edit that lets a goroutine be preempted at the start of a function.
func pointBefore(file, decl, point string) edit {
	return edit{file: file, decl: decl, at: entry, code: "simPreempt(" + point + ")", effect: "sync-pauses"}
}

// pointAfter returns the edit that lets a goroutine be preempted after a statement that wakes another.
func pointAfter(file, decl, anchor string) edit {
	return edit{file: file, decl: decl, at: after, anchor: anchor, code: "simPreempt(simAtWake)", effect: "wake-ups"}
}

// testEdits lists the patches that only Go tests need. The tests of package stress notice their effects.
var testEdits = []edit{
	// The clock advances during computations, so timers may be overdue. They must not keep a turn from ending.
	{file: "runtime/synctest.go", decl: "synctestRun", at: after, anchor: "next wakeTime", code: "next = simWakeTime(next)"},
	{
		file: "runtime/synctest.go", decl: "synctestBubble.maybeWakeLocked", at: after, anchor: "next wakeTime",
		code: "if simStandalone { next = 0 }",
	},
	{file: "runtime/time.go", decl: "time_runtimeNano", at: entry, code: "simSpend(simClockCost)"},
	{file: "runtime/proc.go", decl: "Gosched", at: entry, code: "if simYieldsStandalone() { return }"},
	{file: "runtime/time.go", decl: "timer.modify", at: entry, code: "if period == 0 { simSetsTimer(when) }"},
	{file: "runtime/time.go", decl: "timeSleep", at: after, anchor: "isFake gopark", code: "simResumes()"},
	{file: "runtime/chan.go", decl: "chanrecv", at: after, anchor: "releaseSudog", code: "simResumes()"},
	{file: "runtime/select.go", decl: "selectgo", at: after, anchor: "caseReleaseTime retc", code: "simResumes()"},
	// Only one thread runs at a time. Switching to a locked one took a third of the time of tests with Badger.
	{file: "runtime/proc.go", decl: "LockOSThread", at: entry, code: "if simStandalone { simLocksThread(); return }"},

	// A test inherits a variable when it first uses its name.
	{file: "runtime/runtime1.go", decl: "goenvs_unix", at: entry, code: "argc := argc + simCountInherited()"},
	{file: "syscall/env_unix.go", decl: "Getenv", at: entry, code: "simInherit(key)"},
	{file: "syscall/env_unix.go", decl: "Setenv", at: entry, code: "simInherit(key)"},
	{file: "syscall/env_unix.go", decl: "Unsetenv", at: entry, code: "simInherit(key)"},
	{file: "syscall/env_unix.go", decl: "Environ", at: entry, code: "simInherit(simAllNames)"},
	{file: "syscall/env_unix.go", decl: "Clearenv", at: entry, code: "simInherit(simAllNames)"},

	// A test may count its goroutines and its allocations.
	{file: "runtime/traceback.go", decl: "tracebacksomeothers", at: before, anchor: "showf", code: "if simHides(gp) { return }"},
	{
		file: "runtime/traceback.go", decl: "goroutineheader", at: after, anchor: "status waitreason String",
		code: "if simOn { status = simStatusOf(gp, status) }",
	},
	{file: "runtime/traceback.go", decl: "goroutineheader", at: instead, anchor: "bubble isIdleInSynctest"},
	{file: "runtime/traceback.go", decl: "goroutineheader", at: instead, anchor: "bubble id"},
	{file: "testing/allocs.go", decl: "AllocsPerRun", at: entry, code: "simHold(true); defer simHold(false)"},

	// A test may look for its data next to its source.
	{file: "runtime/symtab.go", decl: "Frames.Next", at: after, anchor: "funcline1", code: "file = simSourcePath(file)"},
	{file: "runtime/symtab.go", decl: "Func.FileLine", at: entry, code: "defer func() { file = simSourcePath(file) }()"},

	// The output cannot tell which tests have run, because TestMain may redirect it.
	{file: "testing/testing.go", decl: "tRunner", at: after, anchor: "resetRaces", code: "simTestStarts(t.name)"},
	{file: "testing/testing.go", decl: "T.Parallel", at: after, anchor: "waitParallel", code: "simTestStarts(t.name)"},
	{file: "testing/fuzz.go", decl: "fRunner", at: entry, code: "simTestStarts(f.name)"},
	{file: "testing/run_example.go", decl: "runExample", at: entry, code: "simTestStarts(eg.Name)"},
	{file: "testing/testing.go", decl: "common.SkipNow", at: entry, code: "simTestSkips(c.name)"},

	// A run starts again without the subtests that are unsupported.
	{
		file: "testing/match.go", decl: "matcher.fullName", at: before, anchor: "matchMutex Lock",
		code: "if simOmits(name) { return name, false, false }",
	},

	// The first failure of each test is reported with its message and its stack.
	{file: "testing/testing.go", decl: "common.log", at: after, anchor: "callSite", code: "simTestLogs(s)"},
	{file: "testing/testing.go", decl: "common.Fail", at: entry, code: "simTestFails(c.name)"},
	{file: "runtime/signal_unix.go", decl: "fatalsignal", at: entry, code: "if sig == _SIGQUIT { simTestHangs() }"},

	// So is the use of what the simulation lacks.
	{
		file: "runtime/synctest.go", decl: "synctestRun", at: entry,
		code: `if simBubble != nil { simFatal("testing/synctest") }`,
	},
	{
		file: "net/sock_posix.go", decl: "socket", at: entry,
		code: `if family == syscall.AF_INET6 { syscall.SimLacks("IPv6", syscall.EAFNOSUPPORT.Error()) }`,
	},
	{file: "os/exec/exec.go", decl: "Cmd.Start", at: entry, code: "syscall.SimStartsProgram()"},
	{file: "os/file_unix.go", decl: "openFileNolog", at: entry, code: "syscall.SimOpens(name)"},
	{file: "os/file_unix.go", decl: "openDirNolog", at: entry, code: "syscall.SimOpens(name)"},

	// With the race detector, the scheduler would shuffle its queues with numbers that are not seeded.
	{file: "runtime/proc.go", decl: "runqput", at: entry, code: keepQueues},
	{file: "runtime/proc.go", decl: "runqputslow", at: entry, code: keepQueues},
	{file: "runtime/proc.go", decl: "runqputbatch", at: entry, code: keepQueues},
	// The runtime tells the detector about the slices that it copies for the simulated kernel.
	{file: "runtime/race.go", decl: "racereadrangepc", at: entry, code: "if simIgnoresRaces() { return }"},
	{file: "runtime/race.go", decl: "racewriterangepc", at: entry, code: "if simIgnoresRaces() { return }"},
}

// keepQueues is the code that turns that shuffling off.
const keepQueues = "randomizeScheduler := randomizeScheduler && !simOn"
