package sandbox

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// hostsPath is the file that resolvers consult before DNS.
const hostsPath = "/etc/hosts"

// resolveHostName makes the machine's name resolve to a loopback address. Java and Erlang servers
// look it up at startup, but a private network has neither DNS nor the machine's addresses. The
// caller must be in a private mount namespace.
func resolveHostName() error {
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	original, err := os.ReadFile(hostsPath)
	if err != nil {
		return err
	}
	hosts := withLoopbackName(string(original), name)
	if hosts == string(original) {
		return nil
	}

	f, err := os.CreateTemp("", "ordeal-hosts")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // the mount keeps the content
	defer f.Close()
	_, writeErr := f.WriteString(hosts)
	modeErr := f.Chmod(0o644)
	if err := errors.Join(writeErr, modeErr); err != nil {
		return err
	}
	return unix.Mount(f.Name(), hostsPath, "", unix.MS_BIND, "")
}

// withLoopbackName returns the text of a hosts file in which name has only loopback addresses.
func withLoopbackName(hosts, name string) string {
	const loopback = "127.0.0.1"
	isName := func(field string) bool { return strings.EqualFold(field, name) }
	found := false
	lines := strings.Split(hosts, "\n")
	for i, line := range lines {
		entry, _, _ := strings.Cut(line, "#")
		fields := strings.Fields(entry)
		if !slices.ContainsFunc(fields, isName) {
			continue
		}
		found = true
		if !net.ParseIP(fields[0]).IsLoopback() {
			lines[i] = strings.Replace(line, fields[0], loopback, 1)
		}
	}
	if !found {
		lines = append(lines, loopback+" "+name+"\n")
	}
	return strings.Join(lines, "\n")
}
