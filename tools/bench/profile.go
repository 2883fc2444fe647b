package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"time"
)

// blockProfileRate is the time spent blocked per sample of the block profile.
const blockProfileRate = 10 * time.Microsecond

// withProfile calls f, and profiles the call unless dir is "". It writes the files NAME.cpu,
// NAME.allocs and NAME.block to dir. The last two cover the process's whole life up to the end of
// the call.
func withProfile(dir, name string, f func()) error {
	if dir == "" {
		f()
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	runtime.SetBlockProfileRate(int(blockProfileRate))
	var cpu bytes.Buffer
	if err := pprof.StartCPUProfile(&cpu); err != nil {
		return err
	}
	f()
	pprof.StopCPUProfile()

	prefix := filepath.Join(dir, name)
	err := os.WriteFile(prefix+".cpu", cpu.Bytes(), 0o644)
	for _, kind := range []string{"allocs", "block"} {
		var b bytes.Buffer
		encodeErr := pprof.Lookup(kind).WriteTo(&b, 0)
		writeErr := os.WriteFile(prefix+"."+kind, b.Bytes(), 0o644)
		err = errors.Join(err, encodeErr, writeErr)
	}
	return err
}
