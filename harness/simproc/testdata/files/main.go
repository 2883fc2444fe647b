// Files changes the file "file" in a way that its argument names, prints "done", and waits.
package main

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

var ways = map[string]func(){
	"wait": func() {},
	"sync": func() {
		f := create("synced")
		_, _, err := syscall.Syscall(syscall.SYS_SYNC, 0, 0, 0)
		checkCall(err)
		write(f, " more")
	},
	"syncfs": func() {
		f, folder := create("synced"), open(".", os.O_RDONLY)
		const syncfs = 306
		_, _, err := syscall.Syscall(syncfs, folder.Fd(), 0, 0)
		checkCall(err)
		write(f, " more")
	},
	// Two syncs of a new file at the same time: the first to return promises as much as the other.
	"race": func() {
		f := create("synced")
		done := make(chan error)
		for range 2 {
			go func() { done <- syscall.Fdatasync(int(f.Fd())) }()
		}
		check(<-done)
	},
	"truncate": func() {
		f := create("0123456789")
		check(f.Sync())
		check(os.Truncate("file", 5))
		check(f.Sync())
		write(open("file", os.O_APPEND|os.O_WRONLY), "x")
	},
	"page": func() {
		f := create("old")
		check(f.Sync())
		_, err := f.WriteAt([]byte("new"), 0)
		check(err)
		write(f, " tail")
	},
	"grown": func() {
		check(create("").Truncate(4))
		check(open(".", os.O_RDONLY).Sync())
	},
	"mapped": func() { fmt.Printf("%p\n", mapped()) },
	"msync": func() {
		m := mapped()
		_, _, err := syscall.Syscall(syscall.SYS_MSYNC, uintptr(unsafe.Pointer(&m[0])), uintptr(len(m)), syscall.MS_SYNC)
		checkCall(err)
		copy(m, "NEW")
	},
	"replace": func() {
		check(create("old").Sync())
		check(os.WriteFile("file", []byte("new"), 0o600))
	},
	"link": func() {
		check(create("text").Sync())
		check(os.Rename("file", "other"))
		check(open(".", os.O_RDONLY).Sync())
		check(os.Link("other", "file"))
	},
	"unsynced": func() { unsynced() },
	"panic": func() {
		unsynced()
		fmt.Println("it ends")
		panic(strings.Repeat("for a reason\n", 10000))
	},
	"fatal": func() {
		unsynced()
		fmt.Println("it ends")
		new(sync.Mutex).Unlock()
	},
	"resync": func() { check(open("file", os.O_RDONLY).Sync()) },
	"failed": func() {
		f := create("text")
		if f.Sync() == nil {
			panic("the disk was to fail")
		}
		check(f.Sync())
	},
	"rewritten": func() {
		f := create("text")
		_ = f.Sync()
		_, err := f.WriteAt([]byte("text"), 0)
		check(err)
		check(f.Sync())
	},
	"spin": func() {
		for { // the turn never ends
		}
	},
	"count": func() {
		for f := create(""); ; time.Sleep(10 * time.Millisecond) {
			write(f, ".")
			check(f.Sync())
		}
	},
}

func main() {
	ways[os.Args[1]]()
	fmt.Println("done")
	time.Sleep(time.Hour)
}

func unsynced() {
	f := create("synced")
	check(f.Sync())
	write(f, " not")
}

// mapped changes a file that is mapped.
func mapped() []byte {
	f := create("old")
	check(f.Sync())
	m, err := syscall.Mmap(int(f.Fd()), 0, 3, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	check(err)
	copy(m, "new")
	return m
}

func create(text string) *os.File {
	f := open("file", os.O_CREATE|os.O_RDWR)
	write(f, text)
	return f
}

func open(name string, flags int) *os.File {
	f, err := os.OpenFile(name, flags, 0o600)
	check(err)
	return f
}

func write(f *os.File, text string) {
	_, err := f.WriteString(text)
	check(err)
}

func checkCall(err syscall.Errno) {
	if err != 0 {
		panic(err)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
