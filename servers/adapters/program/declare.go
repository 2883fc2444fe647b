package program

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
)

// kind is a kind of operation.
type kind struct {
	// name identifies the kind in requests and declarations.
	name string
	// method is the method of the client that sends it.
	method string
	// needs lists the kinds without which no workload can use this one.
	needs []string
}

// kinds lists the operations of the protocol.
var kinds = []kind{
	{name: "get", method: "Get"},
	{name: "put", method: "Put", needs: []string{"get"}},
	{name: "delete", method: "Delete", needs: []string{"put"}},
	{name: "cas", method: "CompareAndSwap", needs: []string{"get"}},
	{name: "concat", method: "AppendValue", needs: []string{"get"}},
	{name: "increment", method: "Increment", needs: []string{"get"}},
	{name: "scan", method: "Scan", needs: []string{"put"}},
	{name: "pipeline", method: "Pipeline", needs: []string{"get"}},
	{name: "concurrent", method: "Concurrently", needs: []string{"get"}},
	{name: "enqueue", method: "Enqueue", needs: []string{"take", "ack"}},
	{name: "take", method: "Take", needs: []string{"enqueue"}},
	{name: "ack", method: "Acknowledge", needs: []string{"take"}},
	{name: "release", method: "Release", needs: []string{"take"}},
	{name: "backlog", method: "Backlog", needs: []string{"take"}},
	{name: "append", method: "Append", needs: []string{"read"}},
	{name: "read", method: "Read", needs: []string{"append"}},
	{name: "change", method: "Change", needs: []string{"watch"}},
	{name: "watch", method: "Watch", needs: []string{"change"}},
	{name: "lock", method: "Lock", needs: []string{"renew", "unlock"}},
	{name: "renew", method: "Renew", needs: []string{"lock"}},
	{name: "unlock", method: "Unlock", needs: []string{"lock"}},
	{name: "lead", method: "Campaign"},
	{name: "begin", method: "Transact", needs: []string{"commit", "get"}},
	{name: "commit", method: "Transact", needs: []string{"begin"}},
	{name: "call", method: "Call"},
}

// undeclared lists the operations of a program that makes no declaration.
var undeclared = []string{"get", "put", "delete", "cas"}

// parseDeclaration returns the operations that a line declares, or nil if it is no declaration.
func parseDeclaration(line []byte) []string {
	var declaration struct {
		Operations []string `json:"operations"`
	}
	_ = json.Unmarshal(line, &declaration) // the line is then reported as an invalid response
	return declaration.Operations
}

// Declared runs a program without input, and returns the operations that its first line declares, or
// nil if it makes no declaration. It returns an error if the declaration is invalid, or if the
// program fails without one. A program that prints no line within lateMax is killed.
func Declared(cmd *exec.Cmd) ([]string, error) {
	var stderr strings.Builder
	cmd.Env = append(secret.Environment(cmd.Dir), cmd.Env...) // as in a run
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start client program: %w", err)
	}
	stop := func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = stdout.Close()     // a child may hold the pipe open
	}
	timer := time.AfterFunc(lateMax, stop)
	line, _ := bufio.NewReader(io.LimitReader(stdout, lineMax)).ReadBytes('\n') // there may be none
	if len(line) > 0 {
		stop()
	}
	err = cmd.Wait()
	inTime := timer.Stop()

	if operations := parseDeclaration(line); operations != nil {
		return operations, checkDeclaration(operations)
	}
	if inTime && len(line) == 0 && !cmd.ProcessState.Success() {
		return nil, fmt.Errorf("client program %q failed when it was started without input: %w\nits stderr: %s",
			strings.Join(cmd.Args, " "), err, cmp.Or(strings.TrimSpace(stderr.String()), "(empty)"))
	}
	return nil, nil
}

// checkDeclaration returns an error if an operation is unknown, or useless without another.
func checkDeclaration(operations []string) error {
	valid := xslices.Map(kinds, func(k kind) string { return k.name })
	if len(operations) == 0 {
		return fmt.Errorf("client program declares no operation (valid: %s)", strings.Join(valid, ", "))
	}
	for _, name := range operations {
		i := slices.Index(valid, name)
		if i < 0 {
			return fmt.Errorf("client program declares the unknown operation %q %s",
				name, phrase.Suggest(name, valid))
		}
		for _, needed := range kinds[i].needs {
			if !slices.Contains(operations, needed) {
				return fmt.Errorf("client program declares %s, which also needs %s", name, needed)
			}
		}
	}
	return nil
}

// declares reports whether the program supports a kind of operation.
func (c *client) declares(name string) bool {
	if declared := c.node.Settings.Operations; declared != nil {
		return slices.Contains(declared, name)
	}
	return slices.Contains(undeclared, name)
}

// Supports implements workloads.Partial.
func (c *client) Supports(method string) bool {
	return slices.ContainsFunc(kinds, func(k kind) bool { return k.method == method && c.declares(k.name) })
}
