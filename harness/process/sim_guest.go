package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/internal/network"
	"ordeal/harness/simproc"
	"ordeal/nemesis"
	"ordeal/world"
)

// Guest performs one run and exits, if a simulation has started this process. Otherwise it returns
// at once.
func Guest(a Adapter) {
	if os.Getenv(simulatedVariable) == "" {
		return
	}
	// The host reads the outcome from the standard output; see doneLine.
	err := runSimulated(a)
	switch {
	case err == nil:
		fmt.Print(doneLine)
	case harness.IsUsage(err):
		fmt.Println(usagePrefix + err.Error())
	default:
		fmt.Println(err)
	}
	os.Exit(driver.ExitOK)
}

// ReadFile returns the content of the file that describes a system. If a simulation has started this
// process for that file, the content is Invocation.FileText. A search is thus unaffected by an edit of the
// file, and the runs of an earlier build can be repeated after one.
func ReadFile(path string) ([]byte, error) {
	if os.Getenv(simulatedVariable) != "" && slices.Contains(os.Args[1:], path) {
		path = systemFile
	}
	return os.ReadFile(path)
}

// runSimulated performs the run that this process was started for, in simulated time.
func runSimulated(a Adapter) error {
	b, err := os.ReadFile(planFile)
	if err != nil {
		return err
	}
	var p runPlan
	if err := json.Unmarshal(b, &p); err != nil {
		return err
	}
	host, err := joinSimulation()
	if err != nil {
		return err
	}
	host.reseed()

	cfg := Config{
		Adapter:    a,
		Settings:   p.Settings,
		upgrade:    p.Upgrade,
		Nodes:      p.Nodes,
		timeout:    p.Timeout,
		simulation: host,
		disks:      true,
		clocks:     true,
		Network:    func() (network.Network, error) { return simulatedNetwork{host}, nil },
	}
	t := p.Config
	t.System = New(cfg)
	t.Wall = true // the clock of this process is the simulated one
	t.Out = reportDir
	t.LoadKnown = host.loadKnown
	t.DeferReport = true // the replay command names the output directory, which must not affect the guest
	sum, err := harness.Runner{Executor: guestExecutor{}}.Run(context.Background(), t)
	if err != nil {
		return err
	}
	// No simulated time has passed since the summary was made.
	origin := simproc.Time(time.Now()) - time.Duration(sum.VirtualS*float64(time.Second))
	results, _ := json.Marshal(guestResults{Script: sum.Script, Origin: origin}) // cannot fail
	return os.WriteFile(resultsFile, results, 0o644)
}

// guestExecutor performs the run of a guest. It adds the cut only after the Runner has recorded the
// configuration, so that the cut causes no allocation.
type guestExecutor struct{}

// Run implements harness.Executor.
func (guestExecutor) Run(_ context.Context, c harness.Config) (*harness.Summary, error) {
	cutAt, err := strconv.ParseInt(os.Getenv(simulatedVariable), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("parse %s: %w", simulatedVariable, err)
	}
	c.CutAt = world.Time(cutAt)
	return harness.Execute(c)
}

// simulation is the harness process's connection to the simulation.
type simulation struct {
	// conn is nil in a dry run, where all requests succeed without effect.
	conn net.Conn

	// mu guards the fields below. It must not be held during a call, because receive needs it to
	// deliver the response.
	mu sync.Mutex
	// last is the ID of the latest request.
	last uint64
	// waiting holds, by ID, the channel of each request that awaits its response.
	waiting map[uint64]chan response
	// running holds, by node, the process whose exit has not been reported yet.
	running map[int]*simulatedProgram
	// traps holds, by node, the channel that receives the location at which its trap triggers. A
	// trap triggers at most once.
	traps map[int]chan string
	// holds is like traps, for the traps that only hold a goroutine.
	holds map[int]chan string
	// usages holds, by node, the channel that awaits the next report of its usage.
	usages map[int]chan simproc.Usage
	// onPause receives the notifications of pauses. It must not block.
	onPause func(node int, p nemesis.GoroutinePause)
}

// responseMax bounds a datagram from the simulation.
const responseMax = 1 << 17

// joinSimulation connects to the host. The connection lasts until this process exits.
func joinSimulation() (*simulation, error) {
	conn, err := net.Dial("udp", simproc.HostAddr)
	if err != nil {
		return nil, fmt.Errorf("connect to simulation: %w", err)
	}
	s := &simulation{
		conn:    conn,
		waiting: map[uint64]chan response{},
		running: map[int]*simulatedProgram{},
		traps:   map[int]chan string{},
		holds:   map[int]chan string{},
		usages:  map[int]chan simproc.Usage{},
	}
	go s.receive()
	return s, nil
}

// receive passes each response to its caller, and each notification to its process.
func (s *simulation) receive() {
	buf := make([]byte, responseMax)
	for {
		n, err := s.conn.Read(buf)
		if err != nil {
			return
		}
		var r response
		if err := json.Unmarshal(buf[:n], &r); err != nil {
			panic(fmt.Sprintf("decode simulation response %q: %v", buf[:n], err))
		}

		s.mu.Lock()
		waiter := s.waiting[r.ID]
		p := s.running[r.Node]
		onPause := s.onPause
		delete(s.waiting, r.ID)
		if r.Ended != "" {
			delete(s.running, r.Node)
		}
		if location, ok := strings.CutPrefix(r.Ended, simproc.TrapStatus); ok {
			s.traps[r.Node] <- location
		}
		if r.Held != "" && s.holds[r.Node] != nil {
			s.holds[r.Node] <- r.Held
			delete(s.holds, r.Node)
		}
		if r.Usage != nil && s.usages[r.Node] != nil {
			s.usages[r.Node] <- *r.Usage
			delete(s.usages, r.Node)
		}
		s.mu.Unlock()

		// A write of output may block, so it happens without the lock.
		switch {
		case waiter != nil:
			waiter <- r
		case r.Paused != nil:
			onPause(r.Node, *r.Paused)
		case p != nil && r.Held == "" && r.Usage == nil:
			_, _ = p.output.Write(r.Output)
			if r.Ended != "" {
				_ = p.output.Close()
				p.ended <- r.Ended
			}
		}
	}
}

// call sends a request and waits for the response, which takes at most one turn.
func (s *simulation) call(r request) (response, error) {
	if s.conn == nil { // in a dry run
		return response{}, nil
	}
	done := make(chan response, 1)
	s.mu.Lock()
	s.last++
	r.ID = s.last
	s.waiting[r.ID] = done
	s.mu.Unlock()

	b, _ := json.Marshal(r) // cannot fail
	if _, err := s.conn.Write(b); err != nil {
		return response{}, err
	}
	resp := <-done
	if resp.Unsupported {
		return resp, fmt.Errorf("%s: %w", resp.Err, errors.ErrUnsupported)
	}
	if resp.Err != "" {
		return resp, errors.New(resp.Err)
	}
	return resp, nil
}

// reseed resets all randomness in this process from the seed. Runs that differ only in their
// ending or in later faults therefore start alike, until their garbage collections differ.
func (s *simulation) reseed() {
	if s != nil {
		_, _ = s.call(request{Do: doReseed}) // cannot fail
	}
}

// replaceFile replaces a file atomically. s is nil in real time. In simulated time, the host writes
// the file between turns, because processes run in parallel within a turn.
func (s *simulation) replaceFile(path, text string) error {
	if s != nil {
		_, err := s.call(request{Do: doReplaceFile, Path: path, Args: []string{text}})
		return err
	}
	if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// readMax bounds the result of readFileAt, so that it fits in a response of the simulation.
const readMax = 16 << 10

// readFileAt returns up to readMax bytes of a file, or none if it is missing. s is nil in real
// time. In simulated time, the host reads the file between turns, because processes run in parallel
// within a turn.
func (s *simulation) readFileAt(path string, offset int64) []byte {
	if s != nil {
		resp, _ := s.call(request{Do: doReadFile, Path: path, Offset: offset}) // cannot fail
		return resp.Output
	}
	return readPart(path, offset, io.SeekStart, readMax)
}
