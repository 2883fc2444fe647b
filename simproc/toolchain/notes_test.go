package toolchain

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// If the fourth number of SIM is 1, a simulated process logs each random draw and allocation to
// file descriptor 5. A note has 12 words: the time, the goroutine, the address (0 for a random
// draw) and the callers.
const (
	noteWords   = 12
	noteSize    = 8 * noteWords
	noteCallers = 3
)

// firstDifference compares the notes of two runs and describes the first difference, which causes
// all later ones. An address that appears in no earlier note was previously part of a stack.
func firstDifference(ctx context.Context, program string, notes, others string) (string, error) {
	a, err := os.ReadFile(notes)
	if err != nil {
		return "", err
	}
	b, err := os.ReadFile(others)
	if err != nil || bytes.Equal(a, b) {
		return "", err
	}
	at := 0
	for at+noteSize <= min(len(a), len(b)) && bytes.Equal(a[at:at+noteSize], b[at:at+noteSize]) {
		at += noteSize
	}
	var text strings.Builder
	fmt.Fprintf(&text, "note %d of %d and %d differs\n", at/noteSize, len(a)/noteSize, len(b)/noteSize)
	for _, run := range [][]byte{a, b} {
		if at+noteSize > len(run) {
			text.WriteString("one run has ended\n")
		} else if err := describeNote(ctx, program, run[at:at+noteSize], &text); err != nil {
			return "", err
		}
	}
	return text.String(), nil
}

// describeNote appends a note's time, goroutine, action and symbolized stack to text.
func describeNote(ctx context.Context, program string, note []byte, text *strings.Builder) error {
	word := func(i int) uint64 { return binary.LittleEndian.Uint64(note[8*i:]) }
	description := "draws a random number"
	if word(2) != 0 {
		description = fmt.Sprintf("allocates at %#x", word(2))
	}
	fmt.Fprintf(text, "at %d ns goroutine %d %s\n", word(0), word(1), description)
	var addresses bytes.Buffer
	for i := noteCallers; i < noteWords; i++ {
		if word(i) != 0 {
			fmt.Fprintf(&addresses, "%#x\n", word(i))
		}
	}
	command := exec.CommandContext(ctx, "go", "tool", "addr2line", program)
	command.Stdin = &addresses
	callers, err := command.Output()
	text.Write(callers)
	return err
}
