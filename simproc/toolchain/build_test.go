package toolchain

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

func TestProgramRunsInSimulatedTime(t *testing.T) {
	t.Parallel()
	program := build(t, "echo")
	simulate := func(seed int) string {
		p := start(t, program, seed)
		p.run(2 * time.Hour)
		require.NoError(t, p.command.Wait(), p.out.String())
		return p.out.String()
	}
	started := time.Now()
	first := simulate(1)
	require.Less(t, time.Since(started), time.Minute, "an hour of sleep takes no time")
	require.Regexp(t, `^hello \d+ 1 1h0m0\.0\d*s\n$`, first)
	require.Equal(t, first, simulate(1), "equal seeds produce equal runs")
	require.NotEqual(t, first, simulate(2))
}

// TestAllocationsAndRandomnessAreDeterministic detects nondeterminism from a new Go version or a
// missing edit, which may have no other symptom.
func TestAllocationsAndRandomnessAreDeterministic(t *testing.T) {
	t.Parallel()
	program := build(t, "busy")
	for seed := range testutil.Size(2, 4) {
		var notes []string
		for range 2 {
			p := start(t, program, seed)
			p.run(time.Minute)
			require.NoError(t, p.command.Wait(), p.out.String())
			notes = append(notes, p.notes.Name())
			written, err := os.Stat(p.notes.Name())
			require.NoError(t, err)
			require.NotZero(t, written.Size())
		}
		difference, err := firstDifference(t.Context(), program, notes[0], notes[1])
		require.NoError(t, err)
		require.Empty(t, difference)
	}
}

func TestModuleForOldGoRuns(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/echo")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module old\ngo 1.22\n"), 0o644))
	program := filepath.Join(dir, "old")
	require.NoError(t, Build(t.Context(), Options{Dir: dir, Package: ".", Out: program}))
	p := start(t, program, 1)
	p.run(2 * time.Hour)
	require.NoError(t, p.command.Wait(), p.out.String())
	require.Contains(t, p.out.String(), "hello")
}

func TestUpToDateProgramIsKept(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	options := Options{Package: "./testdata/echo", Out: filepath.Join(t.TempDir(), "echo")}
	require.NoError(t, Build(t.Context(), options))
	before, err := os.Stat(options.Out)
	require.NoError(t, err)
	require.NoError(t, Build(t.Context(), options))
	after, err := os.Stat(options.Out)
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after))
}

func TestOtherVersionsOfGoAreRefused(t *testing.T) {
	t.Parallel()
	err := goInstallation{GOVERSION: "go1.4 X:none", GOOS: "linux", GOARCH: "amd64"}.check()
	require.ErrorContains(t, err, "unsupported Go version go1.4")
	require.Error(t, goInstallation{GOVERSION: supportedVersions[0] + "1", GOOS: "linux", GOARCH: "amd64"}.check())
	require.Error(t, goInstallation{GOVERSION: supportedVersions[0], GOOS: "darwin", GOARCH: "arm64"}.check())
	require.NoError(t, goInstallation{GOVERSION: supportedVersions[0] + ".3", GOOS: "linux", GOARCH: "amd64"}.check())
	require.NoError(t, goInstallation{GOVERSION: supportedVersions[0], GOOS: "linux", GOARCH: "arm64"}.check())
	require.Error(t, goInstallation{GOVERSION: supportedVersions[0], GOOS: "linux", GOARCH: "riscv64"}.check())
}

func TestMachineIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	p := start(t, build(t, "machine"), 1)
	p.run(2 * time.Hour)
	require.NoError(t, p.command.Wait(), p.out.String())
	require.Equal(t, `node001 [10.0.0.2] lookup nobody: no such host
[127.0.0.1/8 10.0.0.1/24] true
unix works tcp works
new file: true
"by pipe\n" <nil>
datagram <nil>
dial tcp 127.0.0.1:81: connect: connection refused
true 1
all: 0.0.0.0:83 listen tcp [::1]:83: socket: address family not supported by protocol
without delay: connection reset by peer
clock: true processors: 4
calls of C: [c] 1 1h0m0s
garbage is collected early: true
`, p.out.String())
}

func TestPowerLossKeepsSyncedData(t *testing.T) {
	t.Parallel()
	program := build(t, "disk")
	seen := make(map[string]map[string]bool)
	for seed := range 40 {
		p := start(t, program, seed)
		p.run(time.Second)
		p.cutPower("exit status 137")
		for _, name := range []string{"log", "config", "removed", "always"} {
			text, err := os.ReadFile(filepath.Join(p.command.Dir, name))
			if seen[name] == nil {
				seen[name] = make(map[string]bool)
			}
			seen[name][fmt.Sprint(string(text), os.IsNotExist(err))] = true
		}
	}
	require.Equal(t, map[string]map[string]bool{
		"log":     {"synced false": true, "synced not syncedfalse": true},
		"config":  {"oldfalse": true, "newfalse": true},
		"removed": {"still therefalse": true, "true": true},
		"always":  {"syncedfalse": true},
	}, seen)
}

func TestUnsupportedFeatureIsReported(t *testing.T) {
	t.Parallel()
	program := build(t, "refused")
	for arg, name := range map[string]string{"exec": "os/exec", "epoll": "by epoll", "timer": "timer of the kernel"} {
		p := start(t, program, 1, arg)
		p.run(time.Second)
		require.ErrorContains(t, p.command.Wait(), "exit status 97", &p.out)
		require.Regexp(t, "^simproc: .*"+name+".* is not simulated(.*\n)*main.main", p.out.String())
	}
}

func TestPowerLossRejectsUntrackedFiles(t *testing.T) {
	t.Parallel()
	p := start(t, build(t, "refused"), 1, "file of C")
	p.run(time.Second)
	p.cutPower("exit status 97")
	require.Regexp(t, "^simproc: a power loss while C code writes .*/file .* is not simulated", p.out.String())
}

func build(t *testing.T, name string) string {
	t.Helper()
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	program := filepath.Join(t.TempDir(), name)
	require.NoError(t, Build(t.Context(), Options{Package: "./testdata/" + name, Out: program}))
	return program
}

// goroutinePauses delays a goroutine at one in this many allocations.
const goroutinePauses = 500

// timerCrashed takes the place of the next timer in the report of a crash of the overlay.
const timerCrashed = 2

// timerAccess marks the report of an access to a file, which does not end a turn.
const timerAccess = 7

// process is a simulated process without peers.
type process struct {
	t       *testing.T
	command *exec.Cmd
	turns   *os.File
	reports *os.File
	notes   *os.File
	out     bytes.Buffer
	now     int64
	timer   int64
	// blamesOverlay is set once the process has reported a crash of the overlay.
	blamesOverlay bool
}

// start starts a simulated program, with the test in the role of the simulator, and reads its first
// report.
func start(t *testing.T, program string, seed int, args ...string) *process {
	t.Helper()
	return startWith(t, nil /* env */, program, seed, args...)
}

// startWith is start with additional environment variables.
func startWith(t *testing.T, env []string, program string, seed int, args ...string) *process {
	t.Helper()
	p := &process{t: t, now: 1_800_000_000e9, command: exec.CommandContext(t.Context(), program, args...)}
	turnsOut, turnsIn, err := os.Pipe()
	require.NoError(t, err)
	reportsOut, reportsIn, err := os.Pipe()
	require.NoError(t, err)
	p.turns = turnsIn
	p.reports = reportsOut
	p.notes, err = os.Create(filepath.Join(t.TempDir(), "notes"))
	require.NoError(t, err)
	p.command.Dir = t.TempDir()
	p.command.Stdout = &p.out
	p.command.Stderr = &p.out
	p.command.ExtraFiles = []*os.File{turnsOut, reportsIn, p.notes}
	hosts := filepath.Join(t.TempDir(), "hosts")
	require.NoError(t, os.WriteFile(hosts, []byte("127.0.0.1 localhost\n10.0.0.2 other\n"), 0o600))
	p.command.Env = []string{"SIM_HOSTS=" + hosts, "GOMAXPROCS=3", "GOGC=off", "SIM_IP=10.0.0.1", "SIM_LIFE=1",
		"SIM_DATA_DIR=" + p.command.Dir, fmt.Sprintf("SIM=%d %d %d 1", seed, p.now, goroutinePauses)}
	p.command.Env = append(p.command.Env, env...)
	require.NoError(t, p.command.Start())
	t.Cleanup(func() { _ = p.turns.Close() }) // makes the process exit
	require.NoError(t, turnsOut.Close())
	require.NoError(t, reportsIn.Close())
	require.NoError(t, p.notes.Close())
	p.readReport()
	return p
}

// readReport reads the process's report after a turn. It returns false if the process has exited.
func (p *process) readReport() bool {
	var header [24]byte
	if _, err := io.ReadFull(p.reports, header[:]); err != nil {
		return false
	}
	p.timer = int64(binary.LittleEndian.Uint64(header[:]))
	p.blamesOverlay = p.blamesOverlay || p.timer == timerCrashed
	packets, err := io.CopyN(io.Discard, p.reports, int64(binary.LittleEndian.Uint64(header[8:])))
	require.NoError(p.t, err, packets)
	return p.timer != timerAccess || p.readReport()
}

// runTurn runs a turn that ends at p.now.
func (p *process) runTurn(packet []byte) bool {
	turn := binary.LittleEndian.AppendUint64(nil, uint64(p.now))
	turn = binary.LittleEndian.AppendUint64(turn, uint64(len(packet)))
	_, err := p.turns.Write(append(turn, packet...))
	return err == nil && p.readReport()
}

func (p *process) run(d time.Duration) {
	for end := p.now + int64(d); p.now < end; {
		p.now = min(max(p.timer, p.now+1), end)
		if !p.runTurn(nil) {
			return
		}
	}
}

func (p *process) cutPower(status string) {
	const size = 30
	packet := make([]byte, size)
	packet[0] = size
	packet[4] = 'P'
	binary.LittleEndian.PutUint64(packet[6:], uint64(p.now))
	p.runTurn(packet)
	require.ErrorContains(p.t, p.command.Wait(), status, &p.out)
}
