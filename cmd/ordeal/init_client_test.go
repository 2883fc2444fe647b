package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cmd/internal/scaffold"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/servers"
	"ordeal/servers/adapters/program"
	"ordeal/workloads"
)

// TestInitClient runs each client program as init writes it, and again with the functions of
// testdata/client. Those keep their data in memory, and only the last of three nodes serves.
//
// It is not parallel, because the processes of other tests could join the family of a client; see
// sandbox.StartFamily.
func TestInitClient(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	for language, c := range map[string]struct{ file, command string }{
		"python": {file: "client.py", command: "python3 client.py"},
		"go":     {file: "testclient/main.go", command: "go run -C testclient ."},
	} {
		t.Run(language, func(t *testing.T) {
			dir := t.TempDir()
			const down = "127.0.0.1:1"
			nodes := []string{down, listen(t), listen(t)}
			args := append(strings.Fields(c.command), strings.Join(nodes, ","), listen(t))
			if _, err := exec.LookPath(args[0]); err != nil {
				t.Skip(err)
			}
			command := func() *exec.Cmd {
				cmd := exec.Command(args[0], args[1:]...)
				cmd.Dir = dir
				return cmd
			}
			expect := func(want int, text string, args ...string) {
				code, stdout, stderr := ordeal(t, dir, args...)
				require.Equal(t, want, code, stderr)
				require.Contains(t, stdout+stderr, text)
			}
			expect(cli.ExitUsage, "unknown client language", "init", "-client=cobol")
			expect(cli.ExitOK, c.file, "init", "-client="+language)
			expect(cli.ExitOK, "-check", "help", "test")
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			_, err := startProgram(t, command).Get(ctx, "k")
			require.ErrorContains(t, err, "fill in connect in "+c.file)

			filled, err := os.ReadFile(filepath.Join("testdata", "client", filepath.Base(c.file)))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, c.file), filled, 0o644))
			require.NoError(t, os.Remove(filepath.Join(dir, "ordeal.yaml")))
			expect(cli.ExitUsage, "already exists", "init", "-client="+language)
			require.NoFileExists(t, filepath.Join(dir, "ordeal.yaml"))

			client := startProgram(t, command)
			defer client.Close()
			checkProgramOutcomes(ctx, t, client)
			checkProgramQueue(ctx, t, client)
			checkProgramInterfaces(ctx, t, client)
			checkProgramCommands(ctx, t, client)

			_, err = client.(program.Caller).Call(ctx, "echo", nil)
			require.ErrorIs(t, err, workloads.ErrNoEffect, "a call goes only to the client's own node")
			args[len(args)-2] = nodes[1] + "," + down
			client = startProgram(t, command)
			result, err := client.(program.Caller).Call(ctx, "echo", []string{"a"})
			require.NoError(t, err)
			require.JSONEq(t, `{"echo": ["a"]}`, result)
			require.NoError(t, client.Put(ctx, "redirected", "v"), "only the named node accepts it")
			require.Equal(t, args[len(args)-1], client.(servers.Receiver).Receiver())
			require.ErrorIs(t, client.Put(ctx, "circle", "v"), workloads.ErrNoEffect)

			args[len(args)-1] = "cluster"
			checkClusterIsKept(ctx, t, startProgram(t, command))
		})
	}
}

// listen returns an address that accepts connections until the test ends.
func listen(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l.Addr().String()
}

// startProgram returns a client with the operations that a program declares.
func startProgram(t *testing.T, command func() *exec.Cmd) servers.Client {
	out, err := command().CombinedOutput() // compiles the program, which may take long
	require.NoError(t, err, "%s", out)
	operations, err := program.Declared(command())
	require.NoError(t, err)
	node := servers.NodeFor(servers.Node{Settings: servers.Settings{Operations: operations}}, nil)
	return new(program.Pool).Client(node, command)
}

// checkProgramOutcomes checks how a template handles rejections, errors and timeouts.
func checkProgramOutcomes(ctx context.Context, t *testing.T, c servers.Client) {
	require.NoError(t, c.Put(ctx, "k", "v"))
	require.True(t, c.(servers.Redirected).Redirected())
	require.Error(t, c.(servers.Ready).Ready(ctx, nil), "the client's own node is down")
	require.ErrorIs(t, c.Put(ctx, "rejected", "v"), workloads.ErrNoEffect)
	require.False(t, workloads.Supports(c, "CompareAndSwap"))

	err := c.Put(ctx, "broken", "v")
	require.Error(t, err)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	got, err := c.Get(ctx, "broken")
	require.NoError(t, err)
	require.False(t, got.Found, "a write with an unknown outcome must not be sent to the next node")

	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	require.Error(t, c.Delete(short, "k"), "it blocks until it is interrupted")
	got, err = c.Get(ctx, "k")
	require.NoError(t, err)
	require.Equal(t, workloads.Some("v"), got)
}

// checkClusterIsKept checks that a library that routes by itself is not replaced after an error.
func checkClusterIsKept(ctx context.Context, t *testing.T, c servers.Client) {
	err := c.(workloads.Locks).Unlock(ctx, "l")
	require.Error(t, err)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.ErrorIs(t, c.Put(ctx, "rejected", "v"), workloads.ErrNoEffect)
	got, err := c.Get(ctx, "connects")
	require.NoError(t, err)
	require.Equal(t, workloads.Some("+"), got)
}

// checkProgramCommands checks scans, and that each of several commands has its own outcome.
func checkProgramCommands(ctx context.Context, t *testing.T, c servers.Client) {
	pairs, err := c.(workloads.Ranges).Scan(ctx, "a", "b", 3, true /* reverse */)
	require.NoError(t, err)
	require.Equal(t, []checker.KV{{Key: "a", Value: "b 3 true"}}, pairs)

	rejected := workloads.Command{Keys: []string{"rejected"}, Suffix: "x"}
	commands := []workloads.Command{{Keys: []string{"list"}, Suffix: "x"}, rejected, {Keys: []string{"n", "absent"}}}
	for _, send := range []func(context.Context, []workloads.Command) ([]workloads.CommandResult, error){
		c.(workloads.Pipelines).Pipeline, c.(workloads.ConcurrentCalls).Concurrently,
	} {
		results, err := send(ctx, commands)
		require.NoError(t, err)
		require.NoError(t, results[0].Err)
		require.ErrorIs(t, results[1].Err, workloads.ErrNoEffect)
		require.Equal(t, []workloads.Value{workloads.Some("10"), {}}, results[2].Values)
		_, err = send(ctx, []workloads.Command{rejected, rejected})
		require.ErrorIs(t, err, workloads.ErrNoEffect)
	}
}

// checkProgramQueue checks that a receipt is valid only on its connection.
func checkProgramQueue(ctx context.Context, t *testing.T, c servers.Client) {
	q := c.(workloads.Queues)
	m, err := q.Take(ctx, "q", time.Second)
	require.NoError(t, err)
	require.False(t, m.Found)
	require.NoError(t, q.Enqueue(ctx, "q", "job"))
	m, err = q.Take(ctx, "q", time.Second)
	require.NoError(t, err)
	require.Equal(t, "job", m.Value)
	require.ErrorIs(t, q.Acknowledge(ctx, "q", m), workloads.ErrUnconfirmed)

	m, err = q.Take(ctx, "q", time.Second)
	require.NoError(t, err)
	require.Error(t, c.(workloads.Locks).Unlock(ctx, "l"), "it breaks the connection")
	require.ErrorIs(t, q.Acknowledge(ctx, "q", m), workloads.ErrNoEffect)
}

// checkProgramInterfaces checks the arguments and results of the remaining operations.
func checkProgramInterfaces(ctx context.Context, t *testing.T, c servers.Client) {
	require.NoError(t, c.(workloads.Incrementer).Increment(ctx, "n"))
	require.NoError(t, c.(workloads.Appender).AppendValue(ctx, "n", "0"))
	got, err := c.Get(ctx, "n")
	require.NoError(t, err)
	require.Equal(t, workloads.Some("10"), got)

	offset, err := c.(workloads.Streams).Append(ctx, "s", "abc")
	require.NoError(t, err)
	require.EqualValues(t, 3, offset)
	records, err := c.(workloads.Streams).Read(ctx, "s", 0, 7)
	require.NoError(t, err)
	require.Equal(t, []workloads.Record{{Offset: 7, Value: "s"}}, records)
	_, err = c.(workloads.Watches).Watch(ctx, "w", 1, 1)
	require.ErrorIs(t, err, workloads.ErrCompacted)
	fence, err := c.(workloads.Locks).Lock(ctx, "l", 2*time.Second)
	require.NoError(t, err)
	require.EqualValues(t, 2, fence)

	txn := c.(workloads.Transactions)
	keys := []string{"k", "copy"}
	seen, err := txn.Transact(ctx, keys, func(old []workloads.Value) []checker.KV {
		return []checker.KV{{Key: "copy", Value: old[0].Value}}
	})
	require.NoError(t, err)
	require.False(t, seen[1].Found)
	seen, err = txn.Transact(ctx, keys, nil)
	require.NoError(t, err)
	require.Equal(t, workloads.Some("v"), seen[1])
}

func TestExampleHasCurrentTemplate(t *testing.T) {
	t.Parallel()
	for _, copied := range []string{
		"examples/rabbitmq/ordeal_client.py",
		"examples/go-redis/testclient/ordeal.go", "examples/redsync/testclient/ordeal.go",
		"system/interop/clientgo/ordeal.go",
	} {
		text, err := os.ReadFile(filepath.Join(root, copied))
		require.NoError(t, err)
		require.Equal(t, clientTemplate(filepath.Base(copied)), string(text))
	}
}

// TestInitStockClients checks that the commented clients in the file are valid.
func TestInitStockClients(t *testing.T) {
	t.Parallel()
	file, err := scaffold.Generate(t.TempDir(), scaffold.StockClient)
	require.NoError(t, err)
	clients := regexp.MustCompile(`(?m)^# (client: .*)`).FindAllStringSubmatch(file.Text, -1)
	require.NotEmpty(t, clients)
	for _, client := range clients {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "ordeal.yaml"), []byte("start: db\n"+client[1]), 0o644))
		code, _, stderr := ordeal(t, dir, "test", "-h")
		require.Equal(t, cli.ExitOK, code, stderr)
	}
}
