package main

import (
	"crypto/fips140"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// stackDuringInit is the stack trace of the main goroutine while packages are initialized.
var stackDuringInit = func() string {
	stack := make([]byte, 100)
	return string(stack[:runtime.Stack(stack, false /* all */)])
}()

func mainThread() { show("locked", strings.Contains(stackDuringInit, "locked to thread")) }

func processors() {
	show("processors", runtime.NumCPU())
	show("from the environment", runtime.GOMAXPROCS(7))
	show("after a request", runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS()
	show("by default", runtime.GOMAXPROCS(0))
	used := []metrics.Sample{{Name: "/sched/gomaxprocs:threads"}}
	metrics.Read(used)
	show("used", used[0].Value.Uint64())
	var mask [16]uint64
	_, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_GETAFFINITY, 0, unsafe.Sizeof(mask), uintptr(unsafe.Pointer(&mask)))
	show("affinity", mask[0])
}

func clocks() {
	simHold(true)
	began := time.Now()
	show("positive", time.Since(began) > 0)
	before := nanotime()
	time.Sleep(time.Hour)
	show("monotonic", time.Duration(nanotime()-before).Round(time.Minute))
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	var now syscall.Timeval
	check(syscall.Gettimeofday(&now))
	var clock syscall.Timex
	_, err := syscall.Adjtimex(&clock)
	check(err)
	linked, _, _ := wallClock()
	show("wall", time.Now().Unix()/60, stats.LastGC/60e9, now.Sec/60, clock.Time.Sec/60, linked/60)
	uptime, err := syscall.Times(new(syscall.Tms))
	check(err)
	show("ticks", cputicks() == nanotime(), uptime/100)
}

func randomness() { show("random", rand.Uint64(), cryptorand.Text()) }

func fips() { show("random", fips140.Enabled(), cryptorand.Text()) }

func selects() {
	closed := make(chan struct{})
	close(closed)
	var choices []byte
	for range 64 {
		select {
		case <-closed:
			choices = append(choices, 'a')
		case <-closed:
			choices = append(choices, 'b')
		}
	}
	show("choices", string(choices))
}

// timers prints the order in which timers with one deadline fire.
func timers() {
	simHold(true)
	var order []int
	for i := range 32 {
		time.AfterFunc(time.Second, func() { order = append(order, i) })
	}
	time.Sleep(2 * time.Second)
	show("order", order)
}

func channelOrder() {
	a, b := make(chan int), make(chan int)
	key := func(c chan int) uintptr { return sortKey(*(*unsafe.Pointer)(unsafe.Pointer(&c))) }
	show("distance", key(b)-key(a))
}

// sleepReally blocks the thread for a while, without the runtime's knowledge.
func sleepReally(d time.Duration) {
	length := syscall.NsecToTimespec(int64(d))
	kernel(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&length)), 0, 0, 0)
}

// preemption runs for five of the runtime's time slices, while another goroutine is runnable.
func preemption() {
	simHold(true)
	var ran atomic.Bool
	go ran.Store(true)
	for range 50 {
		sleepReally(time.Millisecond)
		_ = fmt.Sprint(1) // a call at which the goroutine can be preempted
	}
	show("preempted", ran.Load())
}

// globalQueue counts the goroutines that run before one that has yielded.
func globalQueue() {
	simHold(true)
	var ran atomic.Int64
	for range 200 {
		go ran.Add(1)
	}
	runtime.Gosched()
	show("ran first", ran.Load())
}

// shuffle reports whether either of two new goroutines may run first.
func shuffle() {
	simHold(true)
	firsts := map[int]bool{}
	for range 64 {
		order := make(chan int, 2)
		go func() { order <- 1 }()
		go func() { order <- 2 }()
		firsts[<-order] = true
		<-order
	}
	show("orders", len(firsts))
}

// priorities counts the orders in which three new goroutines run.
func priorities() {
	simHold(true)
	simPolicy.priorityOdds = 1
	orders := map[[3]int]bool{}
	for range 200 {
		order := make(chan int, 3)
		for i := range 3 {
			go func() { order <- i }()
		}
		orders[[3]int{<-order, <-order, <-order}] = true
	}
	show("orders", len(orders))
}

// overtakes reports whether a goroutine that calls wait sometimes continues before wake has returned. prepare
// returns both functions.
func overtakes(prepare func() (wait, wake func())) (hasOvertaken bool) {
	for range 10_000 {
		wait, wake := prepare()
		hasReturned := false
		go func() {
			wait()
			hasOvertaken = hasOvertaken || !hasReturned
		}()
		time.Sleep(100 * time.Millisecond)
		wake()
		hasReturned = true
		if hasOvertaken {
			break
		}
	}
	return hasOvertaken
}

func wakeUps() {
	onChannel := func(wait, wake func(chan int)) bool {
		return overtakes(func() (func(), func()) {
			c := make(chan int)
			return func() { wait(c) }, func() { wake(c) }
		})
	}
	send, receive := func(c chan int) { c <- 1 }, func(c chan int) { <-c }
	show("go", onChannel(receive, func(c chan int) { go send(c) }))
	show("send", onChannel(receive, send))
	show("receive", onChannel(send, receive))
	show("close", onChannel(receive, func(c chan int) { close(c) }))
	show("unlock", overtakes(func() (func(), func()) {
		var mu sync.Mutex
		mu.Lock()
		return mu.Lock, mu.Unlock
	}))
	show("done", overtakes(func() (func(), func()) {
		var wg sync.WaitGroup
		wg.Add(1)
		return wg.Wait, wg.Done
	}))
	cond := sync.NewCond(noLock{})
	show("signal", overtakes(func() (func(), func()) { return cond.Wait, cond.Signal }))
	show("broadcast", overtakes(func() (func(), func()) { return cond.Wait, cond.Broadcast }))
}

// noLock is a sync.Locker that does nothing.
type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}

func idleLocks() {
	var mu sync.Mutex
	mu.Lock()
	time.AfterFunc(time.Second, mu.Unlock)
	mu.Lock()
	show("time has passed")
}

func spinning() {
	var done atomic.Bool
	time.AfterFunc(20*time.Nanosecond, func() { done.Store(true) })
	for !done.Load() {
		runtime.Gosched()
	}
	show("time has passed")
}

// pausesIn reports whether the goroutine pauses during some of many calls of f. Only a pause takes time.
func pausesIn(f func()) bool {
	before := nanotime()
	for range 10_000 {
		f()
	}
	return nanotime() > before
}

// The variables that keep the compiler from removing allocations.
var (
	bytesSink []byte
	sink      any
)

// allocators has a function for each path of the allocator. The compiler knows the sizes of the first ones.
var allocators = []func(){
	func() { sink = new(int32) },
	func() { sink = new([16]byte) },
	func() { sink = new([2]*int) },
	func() { sink = new([80]byte) },
	func() { sink = new([40]*int) },
	func() { sink = new([200]*int) },
	func() { bytesSink = make([]byte, len(stackDuringInit)%8+17) },
	func() { bytesSink = make([]byte, 1600) },
}

func allocationPauses() {
	var paused []bool
	for _, allocate := range allocators {
		paused = append(paused, pausesIn(allocate))
	}
	show("paused", paused)
}

func syncPauses() {
	var mu sync.Mutex
	var rw sync.RWMutex
	buffered := make(chan int, 10_000)
	never := make(chan int)
	simHold(true)
	var open []chan int
	for range 10_000 {
		open = append(open, make(chan int))
	}
	simHold(false)
	show("lock", pausesIn(func() { mu.Lock(); mu.Unlock() }))
	show("read lock", pausesIn(func() { rw.RLock(); rw.RUnlock() }))
	show("try lock", pausesIn(func() { mu.TryLock() }))
	var number int64
	var flag atomic.Bool
	var value atomic.Value
	var wg sync.WaitGroup
	cond := sync.NewCond(&mu)
	show("atomic function", pausesIn(func() { atomic.AddInt64(&number, 1) }))
	show("atomic method", pausesIn(func() { flag.Load() }))
	show("atomic value", pausesIn(func() { value.Load() }))
	show("wait group", pausesIn(func() { wg.Add(1) }))
	show("signal", pausesIn(cond.Signal))
	show("broadcast", pausesIn(cond.Broadcast))
	show("length", pausesIn(func() { number = int64(len(buffered)) }))
	show("send", pausesIn(func() { buffered <- 1 }))
	show("receive", pausesIn(func() { <-buffered }))
	show("close", pausesIn(func() { close(open[0]); open = open[1:] }))
	show("select", pausesIn(func() {
		select {
		case <-never:
		case <-buffered:
		default:
		}
	}))
}
