package simulated

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"

	"ordeal/nemesis/target"
	"ordeal/servers/internal/serverlog"
	"ordeal/simproc"
	"ordeal/world"
)

// Conn is the harness process's connection to the simulation. With the zero value, which serves a
// dry run, all requests succeed without effect.
type Conn struct {
	// conn is nil in a dry run.
	conn net.Conn

	// mu guards the fields below. It must not be held during a call, because receive needs it to
	// deliver the response.
	mu sync.Mutex
	// lastID is the ID of the latest request.
	lastID uint64
	// waiting holds, by ID, the channel of each request that awaits its response.
	waiting map[uint64]chan response
	// running holds, by node, the process whose exit has not been reported yet.
	running map[int]*simulatedProgram
	// traps holds, by node, the channel that receives the location at which its trap triggers. A
	// trap triggers at most once.
	traps map[int]chan string
	// onFileError holds, by node, the function that receives the locations of its failed file operations.
	onFileError map[int]func(location string)
	// holdingTraps is like traps, for the traps that only hold a goroutine.
	holdingTraps map[int]chan string
	// usages holds, by node, the channel that awaits the next report of its usage.
	usages map[int]chan simproc.Usage
	// holds has the channel of each hold, at its ID-1.
	holds []chan target.HeldGoroutine
	// onPause receives the notifications of pauses. It must not block.
	onPause func(node int, p world.GoroutinePause)
}

// responseMax bounds a datagram from the simulation.
const responseMax = 1 << 17

// Join connects to the host. The connection lasts until this process exits.
func Join() (*Conn, error) {
	conn, err := net.Dial("udp", simproc.HostAddr)
	if err != nil {
		return nil, fmt.Errorf("connect to simulation: %w", err)
	}
	s := &Conn{
		conn:         conn,
		waiting:      map[uint64]chan response{},
		running:      map[int]*simulatedProgram{},
		traps:        map[int]chan string{},
		onFileError:  map[int]func(string){},
		holdingTraps: map[int]chan string{},
		usages:       map[int]chan simproc.Usage{},
	}
	go s.receive()
	return s, nil
}

// receive passes each response to its caller, and each notification to its process.
func (s *Conn) receive() {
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
		onFileError := s.onFileError[r.Node]
		p := s.running[r.Node]
		onPause := s.onPause
		delete(s.waiting, r.ID)
		if r.Ended != "" {
			delete(s.running, r.Node)
		}
		if location, ok := strings.CutPrefix(r.Ended, simproc.TrapStatus); ok {
			s.traps[r.Node] <- location
		}
		if r.Held != "" && s.holdingTraps[r.Node] != nil {
			s.holdingTraps[r.Node] <- r.Held
			delete(s.holdingTraps, r.Node)
		}
		if r.Caught != nil {
			s.holds[r.Caught.ID-1] <- r.Caught.Held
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
		case r.FileError != "":
			onFileError(r.FileError)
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
func (s *Conn) call(r request) (response, error) {
	if s.conn == nil { // in a dry run
		return response{}, nil
	}
	done := make(chan response, 1)
	s.mu.Lock()
	s.lastID++
	r.ID = s.lastID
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

// Reseed resets all randomness in this process from the seed. Runs that differ only in their
// ending or in later faults therefore start alike, until their garbage collections differ.
func (s *Conn) Reseed() {
	if s != nil {
		_, _ = s.call(request{Do: doReseed}) // cannot fail
	}
}

// ReplaceFile replaces a file atomically. s is nil in real time. In simulated time, the host writes
// the file between turns, because processes run in parallel within a turn.
func (s *Conn) ReplaceFile(path, text string) error {
	if s != nil {
		_, err := s.call(request{Do: doReplaceFile, Path: path, Args: []string{text}})
		return err
	}
	if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// ReadMax bounds the result of ReadFileAt, so that it fits in a response of the simulation.
const ReadMax = 16 << 10

// ReadFileAt returns up to ReadMax bytes of a file, or none if it is missing. s is nil in real
// time. In simulated time, the host reads the file between turns, because processes run in parallel
// within a turn.
func (s *Conn) ReadFileAt(path string, offset int64) []byte {
	if s != nil {
		resp, _ := s.call(request{Do: doReadFile, Path: path, Offset: offset}) // cannot fail
		return resp.Output
	}
	return serverlog.ReadPart(path, offset, io.SeekStart, ReadMax)
}

// EndTrace excludes the rest of the run from its trace hash.
func (s *Conn) EndTrace() error {
	_, err := s.call(request{Do: doEndTrace})
	return err
}

// OnPause sets the function that is called whenever a goroutine of a node begins a pause of AddPause. It
// must not block.
func (s *Conn) OnPause(f func(node int, p world.GoroutinePause)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onPause = f
}

// AddPause makes the goroutines of a node pause at a site.
func (s *Conn) AddPause(node int, p world.GoroutinePause) {
	_, _ = s.call(request{Do: doAddPause, Node: node, Pause: p}) // cannot fail
}

// RemovePause undoes one call of AddPause.
func (s *Conn) RemovePause(node int, p world.GoroutinePause) {
	_, _ = s.call(request{Do: doRemovePause, Node: node, Pause: p}) // cannot fail
}

// Usage returns the resources that the process of a node uses. ok is false if ctx ends first, as it
// does if the node is not running.
func (s *Conn) Usage(ctx context.Context, node int) (u simproc.Usage, ok bool) {
	reported := make(chan simproc.Usage, 1)
	s.mu.Lock()
	s.usages[node] = reported
	s.mu.Unlock()
	_, _ = s.call(request{Do: doUsage, Node: node}) // cannot fail
	select {
	case u := <-reported:
		return u, true
	case <-ctx.Done():
		return simproc.Usage{}, false
	}
}
