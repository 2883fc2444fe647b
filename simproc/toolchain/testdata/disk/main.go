// Disk leaves files in every state between written and synced, and waits for a power loss.
package main

import (
	"os"
	"time"
)

func main() {
	write("log", "synced ", os.O_APPEND, true)
	write("config", "old", 0, true)
	write("removed", "still there", 0, true)
	write("always", "synced", os.O_SYNC, false)

	write("log", "not synced", os.O_APPEND, false)
	write("config.new", "new", 0, true)
	check(os.Rename("config.new", "config"))
	check(os.Remove("removed"))
	time.Sleep(time.Hour)
}

func write(name, text string, flags int, sync bool) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|flags, 0o600)
	check(err)
	_, err = f.WriteString(text)
	check(err)
	if sync {
		check(f.Sync())
	}
	check(f.Close())
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
