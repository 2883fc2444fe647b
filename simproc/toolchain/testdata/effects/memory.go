package main

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// addresses prints what depends on the random values of the runtime's start, also after collections.
func addresses() {
	for range 3 {
		runtime.GC()
	}
	p := new([100]byte)
	sink = p
	show("address and hash", unsafe.Pointer(p), maphash.String(maphash.MakeSeed(), "a"))
}

// notes reports for each path of the allocator whether it leaves a note.
func notes() {
	simHold(true) // the decision about a pause would leave a note too
	var noted []bool
	for _, allocate := range allocators {
		simFlushNotes()
		for range 8 { // tiny objects share a block
			allocate()
		}
		noted = append(noted, simNoteCount > 0)
	}
	show("noted", noted)
}

// typeCaches prints when the cache of an assertion and that of a switch are updated, which allocates.
func typeCaches() {
	simHold(true)
	values := []any{new(bytes.Buffer), new(strings.Reader), os.Stdin, time.Second, 1, "a", 1.0, true}
	for _, use := range []func(any) bool{
		func(v any) bool {
			_, ok := v.(io.Reader)
			return ok
		},
		func(v any) bool {
			switch v.(type) {
			case io.Writer, fmt.Stringer:
				return true
			}
			return false
		},
	} {
		var updates []int
		for i := range 8000 {
			simFlushNotes()
			use(values[i%len(values)])
			if simNoteCount > 0 {
				updates = append(updates, i)
			}
		}
		show("updates", updates)
	}
}

// scavenger frees memory, and gives the runtime real time to return it to the kernel.
func scavenger() {
	bytesSink = make([]byte, 64<<20)
	bytesSink = nil
	runtime.GC()
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 20 {
		sleepReally(time.Millisecond)
		runtime.Gosched()
	}
	runtime.ReadMemStats(&after)
	show("released", after.HeapReleased > before.HeapReleased)
}

// gcSettings asks for constant collections. It reports how many interrupt its allocations, and whether the
// settings can be read back.
func gcSettings() {
	simHold(true) // a pause would end the turn, after which the simulation may collect
	debug.SetGCPercent(1)
	debug.SetMemoryLimit(1 << 20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 32 {
		bytesSink = make([]byte, 1<<20)
	}
	runtime.ReadMemStats(&after)
	show("collections", after.NumGC-before.NumGC)
	show("settings", debug.SetGCPercent(100), debug.SetMemoryLimit(-1))
}

// largeHeap keeps 3 GiB that it never touches, and reports how many collections interrupt its allocations.
func largeHeap() {
	simHold(true) // as in gcSettings
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	sink = make([]byte, 3<<30)
	for range 32 {
		bytesSink = make([]byte, 1<<20)
	}
	runtime.ReadMemStats(&after)
	show("collections", after.NumGC-before.NumGC)
}

// arenas allocates a large buffer in place of one that it has freed. It reports whether the old content is
// gone, and whether most of the untouched buffer is resident.
func arenas() {
	const size = 32 << 20
	bytesSink = make([]byte, size)
	bytesSink[size/2] = 1
	bytesSink = nil
	runtime.GC()
	bytesSink = make([]byte, size)

	pages := make([]byte, size/os.Getpagesize())
	kernel(syscall.SYS_MINCORE, uintptr(unsafe.Pointer(&bytesSink[0])), size, uintptr(unsafe.Pointer(&pages[0])), 0)
	show("zeroed", bytes.IndexByte(bytesSink, 1) < 0)
	show("resident", bytes.Count(pages, []byte{1}) > len(pages)/2)
}

// readReally returns the start of a file of the real machine, or "" if it has none.
func readReally(path string) string {
	name := append([]byte(path), 0)
	here := -100 // AT_FDCWD
	fd := kernel(syscall.SYS_OPENAT, uintptr(here), uintptr(unsafe.Pointer(&name[0])), syscall.O_RDONLY, 0)
	var text []byte
	part := make([]byte, 1<<16)
	for fd >= 0 {
		n := kernel(syscall.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&part[0])), uintptr(len(part)), 0)
		if n <= 0 {
			break
		}
		text = append(text, part[:n]...)
	}
	return string(text)
}

// hugePages reports whether some mapping asks for huge pages, unless the kernel has none.
func hugePages() {
	isSupported := readReally("/sys/kernel/mm/transparent_hugepage/enabled") != ""
	show("huge", !isSupported || strings.Contains(readReally("/proc/self/smaps"), " hg"))
}

// protectedPage returns a page that cannot be written.
func protectedPage() []byte {
	page, err := syscall.Mmap(-1, 0, os.Getpagesize(), syscall.PROT_READ, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	check(err)
	return page
}

func mappedFiles() {
	page := protectedPage()
	start := uintptr(unsafe.Pointer(&page[0]))
	simAtStore(func(uintptr) bool {
		return kernel(syscall.SYS_MPROTECT, start, uintptr(len(page)), syscall.PROT_READ|syscall.PROT_WRITE, 0) == 0
	})
	page[0] = 7
	show("stored", page[0])
}

// overlayPanic makes the overlay dereference an invalid pointer.
func overlayPanic() {
	defer func() { show("recovered", recover() != nil) }()
	simRandomBytes(nil, 1)
}

// overlaySignal makes the overlay write to a protected page on the system stack, where no panic is possible.
func overlaySignal() {
	simHold(true)
	page := protectedPage()
	systemstack(func() { simRandomBytes(unsafe.Pointer(&page[0]), 1) })
}

// finalizers lets a finalizer and a cleanup use a channel of the program.
func finalizers() {
	done := make(chan int)
	runtime.SetFinalizer(new([64]int), func(*[64]int) { done <- 1 })
	runtime.AddCleanup(new([64]int), func(n int) { done <- n }, 1)
	runtime.GC()
	show("finalized", <-done+<-done)
}
