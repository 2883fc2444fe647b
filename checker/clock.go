package checker

import (
	"fmt"
	"strconv"
	"strings"

	"ordeal/world"
)

// nanosMax is the bound below which times are printed in nanoseconds. Such small values occur in
// histories with logical timestamps.
const nanosMax = 10_000

// In a history without timestamps, the position of an event in its file serves as its time.
// Positions are encoded as times far in the future, so that comparisons need no special case. Clock
// prints them as positions.
const (
	// linesBegin is the time of line 0.
	linesBegin = world.Time(1) << 60
	// numbersBegin is the time of sequence number 0.
	numbersBegin = world.Time(1) << 61
)

// AtLine returns the time that represents an event known only by its line number in a file.
func AtLine(line int) world.Time { return linesBegin + world.Time(line) }

// AtNumber returns the time that represents an event known only by its sequence number in a file,
// such as Jepsen's :index.
func AtNumber(n int) world.Time { return numbersBegin + world.Time(n) }

// FilePosition reports whether t was created by [AtLine] or [AtNumber], and if so returns the line
// or sequence number.
func FilePosition(t world.Time) (pos int64, timeless bool) {
	switch {
	case t == Never || t < linesBegin:
		return 0, false
	case t < numbersBegin:
		return int64(t - linesBegin), true
	default:
		return int64(t - numbersBegin), true
	}
}

// Clock formats a time in seconds, with three to six decimals: "4.210 s". File positions, times
// below 10 µs, [Never] and [Beginning] have special forms.
func Clock(t world.Time) string {
	pos, timeless := FilePosition(t)
	switch {
	case t == Never:
		return "never"
	case t <= Beginning:
		return "the start"
	case timeless && t < numbersBegin:
		return "line " + strconv.FormatInt(pos, 10)
	case timeless:
		return ":index " + strconv.FormatInt(pos, 10)
	case t > 0 && t < nanosMax:
		return strconv.FormatInt(int64(t), 10) + " ns"
	}
	// Trailing zeros are trimmed from the microseconds only.
	s := strconv.FormatFloat(t.Seconds(), 'f', 6, 64)
	millis := len(s) - 3
	return s[:millis] + strings.TrimRight(s[millis:], "0") + " s"
}

// formatInterval formats the interval of an operation, as times or as file positions.
func (o *Op) formatInterval() string {
	if from, timeless := FilePosition(o.Invoke); timeless {
		to, _ := FilePosition(o.Return)
		lines := o.Invoke < numbersBegin
		switch {
		case o.Return == Never:
			return fmt.Sprintf("from %s, never completed", Clock(o.Invoke))
		case lines:
			return fmt.Sprintf("in lines %d and %d", from, to)
		default:
			return fmt.Sprintf("at :index %d and %d", from, to)
		}
	}
	if o.Return == Never {
		return fmt.Sprintf("at [%s, open)", Clock(o.Invoke))
	}
	return fmt.Sprintf("at [%s, %s]", Clock(o.Invoke), Clock(o.Return))
}
