package runner

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// The files of a night.
const (
	// NightStateFile holds the state from which a night is resumed.
	NightStateFile = "nightly.json"
	// NightIndexFile is its page, NightJUnitFile the same for CI systems.
	NightIndexFile = "index.html"
	NightJUnitFile = "junit.xml"
	failuresFolder = "failures"
)

const (
	// groupsMax bounds the kinds of failure that are told apart; further ones are only counted.
	groupsMax = 500
	// slugMax is the longest readable part of a failure folder's name, in bytes.
	slugMax = 60
)

// nightState is the saved state of a night. Its size does not grow with the number of runs.
type nightState struct {
	// The night's configuration; it can't be resumed with another one.
	System    string         `json:"system,omitempty"`
	Workloads []string       `json:"workloads"`
	Config    simtest.Config `json:"config"`
	Shard     int            `json:"shard"`
	Shards    int            `json:"shards"`

	// Base is the first seed. All runs below Next are finished, and those in Ahead.
	Base  uint64   `json:"base"`
	Next  uint64   `json:"next"`
	Ahead []uint64 `json:"ahead"`
	// Nights counts finished nights; ElapsedS is the length of the current one so far, and NightFrom its first run.
	Nights    int       `json:"nights"`
	ElapsedS  float64   `json:"elapsed_s"`
	NightFrom uint64    `json:"night_from"`
	Begun     time.Time `json:"begun"`

	Runs     map[string]map[checker.Verdict]int `json:"runs"`
	VirtualS float64                            `json:"virtual_s"`
	WallS    float64                            `json:"wall_s"`
	Ops      simtest.Ops                        `json:"ops"`
	Faults   harness.FaultCounts                `json:"faults"`
	Groups   []*nightGroup                      `json:"groups"`
	// Others counts runs that failed in ways beyond groupsMax.
	Others int `json:"others"`

	// Past are the nights, the one under way last. Made counts all runs, NightMade those before this night. Reached has
	// the states that any run has reached.
	Past      []pastNight             `json:"past"`
	Made      uint64                  `json:"made"`
	NightMade uint64                  `json:"night_made"`
	Reached   map[string]nightReached `json:"reached"`
}

// nightReached is how many runs have reached a state, and in which night the last one did.
type nightReached struct {
	Runs  int `json:"runs"`
	Night int `json:"night"`
}

// nightGroup is runs that failed in the same way.
type nightGroup struct {
	Verdict checker.Verdict `json:"verdict"`
	// Kind is the kind of failure: that of the summary, or the first reason without what is specific to one run.
	Kind  string    `json:"kind"`
	Count int       `json:"count"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	// Run is the fastest of them, nil until it has a folder.
	Run     *nightRun `json:"run"`
	keeping bool

	// Night is the one in which it was new, MetIn the last one in which it was met. LastMade is how many runs there had
	// been then, Gap the longest that it took to meet it. Fixed says why it counts as fixed, "" if it does not.
	Night    int    `json:"night"`
	MetIn    int    `json:"met_in"`
	LastMade uint64 `json:"last_made"`
	Gap      uint64 `json:"gap"`
	Fixed    string `json:"fixed,omitempty"`
	// ByNight counts the runs that failed in this way in each of the latest nights.
	ByNight map[int]int `json:"by_night,omitempty"`
}

// nightRun is a run with a folder.
type nightRun struct {
	Workload   string  `json:"workload"`
	Seed       uint64  `json:"seed"`
	SecondSeed uint64  `json:"second_seed,omitempty"`
	WallS      float64 `json:"wall_s"`
	VirtualS   float64 `json:"virtual_s"`
	Reason     string  `json:"reason"`
	// Dir is its folder, below that of the night.
	Dir string `json:"dir"`
	// Differs says how its repetition differed, "" if it was the same.
	Differs string `json:"differs,omitempty"`
}

// openState reads the state of a folder's night, or begins a new one. After a finished night the next one begins,
// with the seeds that follow.
func (n Night) openState(now time.Time) (*nightState, error) {
	file := filepath.Join(n.Out, NightStateFile)
	text, err := os.ReadFile(file)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return n.newState(now)
	case err != nil:
		return nil, simtest.Usagef("%v; want another -out", err)
	}
	s := &nightState{}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(s); err != nil {
		return nil, simtest.Usagef("%s is damaged: %v; want another -out, or remove it", file, err)
	}
	if s.System != n.System || !slices.Equal(s.Workloads, n.Workloads) || !reflect.DeepEqual(s.Config, n.Base) || s.Shard != n.Shard ||
		s.Shards != n.Shards {
		return nil, simtest.Usagef("%s is of a night with other flags: use the same ones to resume it, or "+
			"another -out", file)
	}
	if s.ElapsedS >= n.For.Seconds() || n.Runs > 0 && s.tonight().Runs >= n.Runs {
		s.Nights, s.ElapsedS, s.NightFrom, s.Begun = s.Nights+1, 0, s.Next, now
		s.begin(now)
	}
	return s, nil
}

func (n Night) newState(now time.Time) (*nightState, error) {
	entries, err := os.ReadDir(n.Out)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, simtest.Usagef("folder %s cannot be used: %v; want another -out", n.Out, err)
	}
	if len(entries) > 0 {
		return nil, simtest.Usagef("folder %s exists and has no %s, so it is not used: move it, or choose "+
			"another -out", n.Out, NightStateFile)
	}
	if err := os.MkdirAll(n.Out, 0o755); err != nil {
		return nil, simtest.Usagef("folder %s cannot be made: %v; want another -out", n.Out, err)
	}
	s := &nightState{
		System: n.System, Workloads: n.Workloads, Config: n.Base, Shard: n.Shard, Shards: n.Shards, Base: n.Seed, Begun: now,
		Runs: map[string]map[checker.Verdict]int{}, Faults: harness.FaultCounts{},
		Reached: map[string]nightReached{},
	}
	s.begin(now)
	return s, nil
}

func (s *nightState) isAhead(index uint64) bool { return slices.Contains(s.Ahead, index) }

// finish marks a run as finished.
func (s *nightState) finish(index uint64) {
	s.Ahead = append(s.Ahead, index)
	slices.Sort(s.Ahead)
	for len(s.Ahead) > 0 && s.Ahead[0] == s.Next {
		s.Ahead = s.Ahead[1:]
		s.Next++
	}
	s.Ahead = slices.Clone(s.Ahead)
}

// count adds the results of a run.
func (s *nightState) count(r *simtest.Summary) {
	s.remember(r)
	if s.Runs[r.Workload] == nil {
		s.Runs[r.Workload] = map[checker.Verdict]int{}
	}
	s.Runs[r.Workload][r.Verdict]++
	s.VirtualS, s.WallS = s.VirtualS+r.VirtualS, s.WallS+r.WallS
	s.Ops.OK, s.Ops.Failed, s.Ops.Unknown = s.Ops.OK+r.Ops.OK, s.Ops.Failed+r.Ops.Failed, s.Ops.Unknown+r.Ops.Unknown
	s.Faults.Add(r.Faults)
}

// group returns the group of a failed run and counts the run there; nil if there are too many groups.
func (s *nightState) group(r *simtest.Summary, now time.Time) *nightGroup {
	kind := kindOf(r)
	i := slices.IndexFunc(s.Groups, func(g *nightGroup) bool { return g.Verdict == r.Verdict && g.Kind == kind })
	if i < 0 {
		if len(s.Groups) >= groupsMax {
			s.Others++
			return nil
		}
		i = len(s.Groups)
		s.Groups = append(s.Groups, &nightGroup{Verdict: r.Verdict, Kind: kind, First: now})
	}
	g := s.Groups[i]
	g.Count++
	g.Last = now
	if g.ByNight == nil {
		g.ByNight = map[int]int{}
	}
	g.ByNight[s.Nights]++
	maps.DeleteFunc(g.ByNight, func(night, _ int) bool { return night <= s.Nights-trendNights })
	return g
}

// ungroup removes a run that could not be kept and will be repeated.
func (s *nightState) ungroup(g *nightGroup) {
	g.ByNight[s.Nights]--
	if g.Count--; g.Count == 0 {
		s.Groups = slices.DeleteFunc(s.Groups, func(o *nightGroup) bool { return o == g })
	}
}

// folder returns a readable and unique name for the group's folder.
func (g *nightGroup) folder() string {
	slug := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		case r >= 'A' && r <= 'Z':
			return r - 'A' + 'a'
		}
		return '-'
	}, string(g.Verdict)+" "+g.Kind)
	slug = strings.Join(strings.FieldsFunc(slug, func(r rune) bool { return r == '-' }), "-")
	h := fnv.New32a()
	h.Write([]byte(string(g.Verdict) + "\x00" + g.Kind))
	return fmt.Sprintf("%s-%08x", slug[:min(len(slug), slugMax)], h.Sum32())
}

// save writes the state and the page, each atomically.
func (u *night) save() error {
	u.mu.Lock()
	u.state.ElapsedS = u.elapsed().Seconds()
	text, err := json.MarshalIndent(u.state, "", "  ")
	u.mu.Unlock()
	if err != nil {
		return fmt.Errorf("write the state of the night: %w", err)
	}
	sum := u.summary()
	page, err := sum.page()
	if err != nil {
		return fmt.Errorf("write the page of the night: %w", err)
	}
	junit, err := sum.junit()
	if err != nil {
		return fmt.Errorf("write the night for CI: %w", err)
	}
	for _, f := range []struct {
		name string
		text []byte
	}{{NightStateFile, text}, {NightIndexFile, page}, {NightJUnitFile, junit}} {
		if err := harness.ReplaceFile(filepath.Join(u.Out, f.name), f.text); err != nil {
			return fmt.Errorf("write the night: %w", err)
		}
	}
	return nil
}

// worstFirst sorts groups: new ones before known and fixed ones, then the worst verdict first, then the most frequent.
func worstFirst(groups []NightFailure) {
	order := []string{FailureNew, FailureKnown, FailureFixed}
	slices.SortStableFunc(groups, func(a, b NightFailure) int {
		return cmp.Or(cmp.Compare(slices.Index(order, a.Status), slices.Index(order, b.Status)),
			checker.CompareWorst(a.Verdict, b.Verdict), cmp.Compare(b.Count, a.Count), cmp.Compare(a.Kind, b.Kind))
	})
}
