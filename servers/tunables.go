package servers

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Tuner is implemented by an adapter whose server has settings that each seed chooses. Their
// purpose is to make runs reach states that are rare with the defaults, such as the installation of
// a snapshot. Traits.Milestones show whether they do.
type Tuner interface {
	// Tunables returns the settings. s has the paths of the executables, so that the adapter can
	// detect the settings that their versions lack; see Tunable.Missing.
	Tunables(s Settings) []Tunable
}

// Default is the choice that leaves a setting to the server.
const Default = "default"

// Tunable is a setting of the server. All nodes of a run start with the same value.
type Tunable struct {
	// Name identifies the setting in -set, in Settings.Values and in summaries.
	Name string
	// Choices are equally likely. Each is Default, a value, or a range of positive integers or
	// durations such as 5..5000, in which values are distributed log-uniformly. The first should be
	// the server's default.
	Choices []string
	// Flag, if not "", passes the value to the server, as an argument of the form Flag=value.
	Flag string
	// Service, if not "", is the Helper.Service that has the setting. Its Flag is then not part of
	// Settings.Args, and Adapter.Command must pass it.
	Service string
	// Missing, if not "", is the reason why this version of the server lacks the setting.
	Missing string

	// Changeable lets the fault reconfigure restart a node with another value; see Node.Setting. The
	// server must then keep all its guarantees, even if it had crashed, and even while the values of its
	// nodes differ. A value that -set has pinned never changes.
	Changeable bool
	// ChangeTo, if not empty, replaces Choices for those changes.
	ChangeTo []string
	// ChangeTogether restricts them to times at which all nodes are down. All then get the same value.
	ChangeTogether bool
}

// Sample returns the value of a choice at a position from 0 to 1 in its range. A choice that is not
// a range is its own value.
//
// For example, the choice "1..100" has the value "1" at position 0, "10" at 0.5 and "100" at 1.
// Durations are rounded to milliseconds. Sample returns an error for a malformed or descending
// range.
func Sample(choice string, position float64) (string, error) {
	from, to, isRange := strings.Cut(choice, "..")
	if !isRange || strings.Contains(choice, "/") { // a path may contain ".."
		return choice, nil
	}
	between := func(lo, hi int64) int64 {
		return min(hi, int64(float64(lo)*math.Pow(float64(hi+1)/float64(lo), position)))
	}

	// A bound with invalid syntax is parsed as 0, which fails the tests below.
	lo, _ := strconv.ParseInt(from, 10, 64)
	hi, _ := strconv.ParseInt(to, 10, 64)
	if 0 < lo && lo <= hi && hi < math.MaxInt64 {
		return fmt.Sprint(between(lo, hi)), nil
	}
	shortest, _ := time.ParseDuration(from)
	longest, _ := time.ParseDuration(to)
	if time.Millisecond <= shortest && shortest <= longest {
		return fmt.Sprint(between(shortest.Milliseconds(), longest.Milliseconds()), "ms"), nil
	}
	return "", fmt.Errorf("invalid range %s: want ascending positive integers or durations, "+
		"such as 5..5000 or 1ms..2s", choice)
}
