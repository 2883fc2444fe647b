package process

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// journal takes what a node prints over all its lives, with the time of each line, into a file and, for the report,
// into memory.
type journal struct {
	now func() time.Duration

	mu    sync.Mutex
	file  *os.File
	lines []Line
	// life has the newest lines of the node's present or last process, without Ordeal's notes.
	life []string
}

// lineFormat is for a time in seconds and a text.
const lineFormat = "%10.3f %s\n"

// Line is something that a node has printed.
type Line struct {
	At   time.Duration
	Text string
}

const (
	// journalLinesMax is how many lines of a node are kept in memory, journalLineMax how much of each, in bytes. The
	// file has them all.
	journalLinesMax = 200_000
	journalLineMax  = 500
	// lifeLinesMax is among how many of its last lines the cause of a process's end is sought.
	lifeLinesMax = 200
)

func newJournal(path string, now func() time.Duration) (*journal, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &journal{now: now, file: f}, nil
}

// attach lets a command print here. Once it was started hear is called, whether it has failed or not. drained is closed
// at the end of its output.
func (j *journal) attach(c *exec.Cmd) (hear func(), drained <-chan struct{}, err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	c.Stdout, c.Stderr = w, w
	done := make(chan struct{})
	return func() {
		w.Close()
		go func() {
			j.read(r)
			close(done)
		}()
	}, done, nil
}

// read goes on until all who have the other end are gone.
func (j *journal) read(r io.ReadCloser) {
	defer r.Close()
	in := bufio.NewReaderSize(r, 1<<16)
	for {
		line, err := in.ReadSlice('\n') // a longer one comes in pieces
		if len(line) > 0 {
			j.add(line)
		}
		if err != nil && err != bufio.ErrBufferFull {
			return
		}
	}
}

const notePrefix = "ordeal: "

func (j *journal) note(text string) { j.add([]byte(notePrefix + text + "\n")) }

func (j *journal) add(line []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	at := j.now()
	if j.file != nil {
		fmt.Fprintf(j.file, lineFormat, at.Seconds(), bytes.TrimRight(line, "\r\n"))
	}
	line = bytes.TrimSpace(line)
	text := string(line[:min(len(line), journalLineMax)])
	if len(j.lines) < journalLinesMax {
		j.lines = append(j.lines, Line{At: at, Text: text})
	}
	if !strings.HasPrefix(text, notePrefix) {
		j.life = append(j.life[max(0, len(j.life)+1-lifeLinesMax):], text)
	}
}

// newLife says that another process prints from now on.
func (j *journal) newLife() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.life = nil
}

// lastLines returns the newest lines of the present or last process.
func (j *journal) lastLines() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.life)
}

// all returns the lines that memory has.
func (j *journal) all() []Line {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lines
}

func (j *journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	f := j.file
	j.file = nil
	return f.Close()
}
