// Probe makes the calls that a test sends to it, and responds with what it has observed. Each line is
// a timeout and a call, such as "1s read a 10". Sockets and files have names that the test chooses.
//
// It uses its standard input and output or, given an address, datagrams.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	started = time.Now()
	// background receives the observation of the call after "begin".
	background = make(chan string, 1)
	signals    = make(chan os.Signal, 1)
)

// backgroundTimeout outlasts any test.
const backgroundTimeout = time.Hour

func main() {
	var in io.Reader = os.Stdin
	var out io.Writer = os.Stdout
	if len(os.Args) > 1 {
		conn := must(net.Dial("udp", os.Args[1]))
		in, out = conn, conn
	}
	fmt.Fprintln(out, "ok")
	for lines := bufio.NewScanner(in); lines.Scan(); {
		words := strings.Fields(lines.Text())
		fmt.Fprintln(out, observe(must(time.ParseDuration(words[0])), words[1], words[2:]))
	}
}

// observe makes a call, and describes its result.
func observe(timeout time.Duration, call string, args []string) string {
	switch call {
	case "begin": // begin CALL: makes a call in the background
		go func() { background <- observe(backgroundTimeout, args[0], args[1:]) }()
		return "ok"
	case "await": // waits for that call
		return await(background, timeout)
	case "lasts": // lasts DURATION CALL: makes a call that must take at least that long
		began := time.Now()
		result := observe(timeout, args[1], args[2:])
		if time.Since(began) < must(time.ParseDuration(args[0])) {
			return "too fast"
		}
		return result
	case "between": // between MIN MAX CALL: as lasts, with MAX as the timeout
		return observe(must(time.ParseDuration(args[1])), "lasts", slices.Delete(args, 1, 2))
	case "notify":
		signal.Notify(signals, syscall.SIGTERM)
		return "ok"
	case "signaled":
		return await(signals, timeout)
	case "skew": // the difference between the progress of the wall clock and the monotonic one
		now := time.Now()
		return (now.Round(0).Sub(started) - now.Sub(started)).Round(time.Hour).String()
	case "exit":
		os.Exit(0)
	case "panic":
		panic("as requested")
	case "file":
		return useFile(args[0], args[1], args[2:])
	case "listen":
		return describe(listen(args[0], args[1], args[2], args[3:]))
	case "dial":
		return describe(dial(timeout, args[0], args[1], args[2], args[3:]))
	}
	return useSocket(timeout, call, args[0], args[1:])
}

// useFile makes a call for the file with a name.
func useFile(call, name string, args []string) string {
	switch call {
	case "open":
		file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		objects.Store(name, file)
		return describe(err)
	case "write":
		return describeWrite(object[*os.File](name).WriteString(args[0]))
	case "sync":
		return describe(object[*os.File](name).Sync())
	case "read":
		return describeRead(os.ReadFile(name))
	case "rename":
		return describe(os.Rename(name, args[0]))
	case "mkdir":
		return describe(os.Mkdir(name, 0o700))
	case "remove":
		return describe(os.Remove(name))
	}
	panic("unknown call " + call)
}

func await[T any](results <-chan T, timeout time.Duration) string {
	select {
	case result := <-results:
		return fmt.Sprint(result)
	case <-time.After(timeout):
		return "timeout"
	}
}

// describe returns the cause of an error, without addresses or paths.
func describe(err error) string {
	var errno syscall.Errno
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &errno):
		return errno.Error()
	case os.IsTimeout(err):
		return "timeout"
	}
	return err.Error()
}

func describeWrite[Count int | int64](_ Count, err error) string { return describe(err) }

func describeRead(data []byte, err error) string {
	if err != nil {
		return describe(err)
	}
	return fmt.Sprintf("%q", data)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
