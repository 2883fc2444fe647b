// Files runs the scenario that its argument names, or else the argument as a disktest script. It
// then prints "done" and sleeps.
package main

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"ordeal/internal/disktest"
)

const unsynced = "create f old; write f new"

var ways = map[string]func(){
	// Two concurrent syncs of a new file. Either one guarantees durability when it returns.
	"race": func() {
		f, err := os.Create("f")
		check(err)
		_, err = f.WriteString("synced")
		check(err)
		done := make(chan error)
		for range 2 {
			go func() { done <- syscall.Fdatasync(int(f.Fd())) }()
		}
		check(<-done)
	},
	"mapped": func() {
		f, err := os.Create("f")
		check(err)
		m, err := syscall.Mmap(int(f.Fd()), 0, 3, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
		check(err)
		fmt.Printf("%p\n", m)
	},
	"panic": func() {
		disktest.Run(unsynced)
		fmt.Println("it ends")
		panic(strings.Repeat("for a reason\n", 10000))
	},
	"fatal": func() {
		disktest.Run(unsynced)
		fmt.Println("it ends")
		new(sync.Mutex).Unlock()
	},
	// A log with 1 MiB of data is synced after each small store.
	"mapped log": func() {
		disktest.Run("create f a{1048576}; mmap f 1048576" + strings.Repeat("; store f 9 b; msync f", 100) +
			"; check-heap")
	},
	"assembly": useFramePointer,
	"overlay panic": func() {
		defer func() { _ = recover() }()
		fillRandomly(8)
	},
	"overlay signal": func() { fillRandomly(1 << 40) },
	"overlay panic in the runtime": func() {
		random, err := syscall.Open("/dev/urandom", syscall.O_RDONLY, 0)
		check(err)
		syscall.Syscall(syscall.SYS_READV, uintptr(random), 0, 1)
	},
	// The fault is in memmove, which has no frame. On arm64, only a register then identifies its caller.
	"overlay panic in a leaf": func() {
		var pipe [2]int
		check(syscall.Pipe(pipe[:]))
		_, err := syscall.Write(pipe[1], []byte("text"))
		check(err)
		syscall.Syscall(syscall.SYS_READ, uintptr(pipe[0]), 8, 4)
	},
	// The model cannot revert the creation of a directory with an entry that it has not seen.
	"unseen entry": func() {
		disktest.Run("mkdir a")
		name := []byte("a/unseen\x00")
		here := unix.AT_FDCWD
		syscall.RawSyscall6(syscall.SYS_MKDIRAT, uintptr(here), uintptr(unsafe.Pointer(&name[0])), 0o700, 0, 0, 0)
	},
	"nil": func() { sink = *(*[]byte)(nil) },
	"closed channel": func() {
		c := make(chan int)
		close(c)
		close(c)
	},
	"overflow": func() {
		debug.SetMaxStack(1 << 16)
		recurse()
	},
	"read-only mapping": func() { disktest.Run("create f old; mmap-read f 3; store f 0 new") },
	"truncated mapping": func() { disktest.Run("create f old; mmap f 3; ftruncate f 0; store f 0 new") },
	"spin": func() {
		for { // the turn never ends
		}
	},
	// Each type of file operation is repeated until it succeeds, and each error is printed.
	"retry": func() {
		var f *os.File
		for _, operation := range []func() error{
			func() (err error) { f, err = os.Create("f"); return err },
			func() error { _, err := f.WriteString("content"); return err },
			func() error { _, err := os.ReadFile("f"); return err },
			func() error { return f.Truncate(1) },
			func() error { return f.Sync() },
			func() error { return os.Rename("f", "g") },
			func() error { return os.Remove("g") },
		} {
			for err := operation(); err != nil; err = operation() {
				fmt.Println(err)
			}
		}
	},
	// A write spans three pages. The size of the file shows where it has ended.
	"long write": func() {
		f, err := os.Create("f")
		check(err)
		_, _ = f.WriteAt(make([]byte, 10_000), 100)
		info, err := f.Stat()
		check(err)
		fmt.Println(info.Size())
	},
	"replace": func() {
		disktest.Run("create f old")
		time.Sleep(time.Second)
		disktest.Run("open f; write f new; open Snap1; fsync f; rename f g; remove g")
	},
	// One file is synced a hundred times as often as the others, which have numbers.
	"skewed": func() {
		for i := 0; ; i++ {
			if disktest.Run("open hot; fsync hot; close hot"); i%100 == 0 {
				disktest.Run(fmt.Sprintf("create rare%d x", i))
			}
		}
	},
	"sites": func() {
		for disktest.Run("create f"); ; time.Sleep(100 * time.Millisecond) {
			flush()
			checkpoint()
		}
	},
	"count": func() {
		for disktest.Run("create f"); ; time.Sleep(10 * time.Millisecond) {
			disktest.Run("open f append; write f x; fsync f; close f")
		}
	},
}

// flush takes a lock, allocates in the standard library, and syncs a file.
//
//go:noinline
func flush() {
	flushMu.Lock()
	defer flushMu.Unlock()
	f, err := os.Open("f")
	check(err)
	func() { check(f.Sync()) }()
	check(f.Close())
}

var flushMu sync.Mutex

// checkpoint is another caller of flush.
//
//go:noinline
func checkpoint() { flush() }

// sink makes allocations escape to the heap.
var sink []byte

// setFramePointer overwrites the frame pointer, as older assembly does.
func setFramePointer(value uintptr)

// useFramePointer allocates and locks with garbage in the frame pointer, including addresses in the
// stack. The garbage depends on the second argument, and must not affect the run.
func useFramePointer() {
	var mu sync.Mutex
	var stack [64]uintptr
	for i := range stack {
		stack[i] = uintptr(os.Args[2][0]) * uintptr(i)
	}
	for i := range 3000 {
		inStack := uintptr(unsafe.Pointer(&stack[(i*int(os.Args[2][0]))%60]))
		values := [...]uintptr{0x1234567812345678, 1, inStack, inStack + 3, ^uintptr(0)}
		pauseWith(values[i%len(values)], &mu)
		if i%100 == 0 {
			time.Sleep(time.Second) // the sites become cold
		}
	}
}

//go:noinline
func pauseWith(framePointer uintptr, mu *sync.Mutex) {
	setFramePointer(framePointer)
	sink = make([]byte, 100)
	mu.Lock()
	defer mu.Unlock()
}

// fillRandomly makes the overlay write to an address. A real kernel would return EFAULT.
func fillRandomly(address uintptr) {
	syscall.Syscall(unix.SYS_GETRANDOM, address, 1, 0)
}

// recurse overflows the stack, probably within a pause.
func recurse() {
	sink = make([]byte, 100)
	recurse()
}

func main() {
	if way := ways[os.Args[1]]; way != nil {
		way()
	} else {
		disktest.Run(os.Args[1])
	}
	fmt.Println("done")
	time.Sleep(time.Hour)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
