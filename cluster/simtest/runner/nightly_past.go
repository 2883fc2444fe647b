package runner

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

const (
	// nightsMax bounds the nights that are remembered, the newest ones.
	nightsMax = 400
	// retriesMax is how many known failures are tried again when a night begins.
	retriesMax = 50
	// fixedAfter: a failure counts as fixed after so many times the runs that it took to find.
	fixedAfter = 3
	// gapMin is the least that it counts as having taken: a failure may be found at once by luck.
	gapMin = 30
)

// pastNight is what one night came to.
type pastNight struct {
	Begun time.Time `json:"begun"`
	// Source is the revision of the source tree, or the system that was tried; "" if it is not known.
	Source string `json:"source,omitempty"`
	Runs   uint64 `json:"runs"`
	// New, Known and Fixed count kinds of failure. Known ones have been met again.
	New   int `json:"new"`
	Known int `json:"known"`
	Fixed int `json:"fixed"`
	// States is how many of the declared states some run has reached.
	States int `json:"states"`
	// FoundS is after how long the first failure was found, in seconds; 0 if there was none.
	FoundS float64 `json:"found_s"`
}

// begin begins a night.
func (s *nightState) begin(now time.Time) {
	s.Past = append(s.Past, pastNight{Begun: now})
	s.Past = s.Past[max(0, len(s.Past)-nightsMax):]
	s.NightMade = s.Made
}

// tonight is the record of the night under way.
func (s *nightState) tonight() *pastNight {
	return &s.Past[len(s.Past)-1]
}

// remember counts a run for the night, and closes failures that have not been met for long enough.
func (s *nightState) remember(r *simtest.Summary) {
	n := s.tonight()
	s.Made++
	n.Runs++
	for name, times := range r.Reached {
		if times == 0 {
			continue
		}
		state, known := s.Reached[name]
		if !known || state.Night != s.Nights {
			n.States++
		}
		s.Reached[name] = nightReached{Runs: state.Runs + 1, Night: s.Nights}
	}
	for _, g := range s.Groups {
		if away := s.Made - min(g.LastMade, s.Made); g.Fixed == "" && g.Gap > 0 && away >= fixedAfter*g.Gap {
			s.fix(g, fmt.Sprintf("not met in %d runs, after it took %d to find", away, g.Gap))
		}
	}
}

func (s *nightState) fix(g *nightGroup, why string) {
	g.Fixed = why
	s.tonight().Fixed++
}

// met notes that a failure was found, and says whether that is news: it never was before, or counted as fixed.
func (s *nightState) met(g *nightGroup, elapsed time.Duration) (news bool) {
	n := s.tonight()
	if n.FoundS == 0 {
		n.FoundS = elapsed.Seconds()
	}
	news = g.Gap == 0 || g.Fixed != ""
	since := g.LastMade
	if g.Gap == 0 {
		since = s.NightMade // when it came into the code nobody knows; it was not found before this night
	}
	// The run itself is counted when it is done.
	g.Gap, g.LastMade = max(g.Gap, gapMin, s.Made+1-min(since, s.Made)), s.Made+1
	switch {
	case news:
		n.New++
		g.Night = s.Nights
	case g.MetIn != s.Nights:
		n.Known++
	}
	g.MetIn, g.Fixed = s.Nights, ""
	return news
}

// retry repeats the kept runs of known failures with the code of today, when a night begins. One that ends OK has been
// fixed. The code of another system does not change from night to night.
func (u *night) retry(ctx context.Context, console *harness.Console) error {
	pool, own := u.pool.(*Pool)
	if u.state.Nights == 0 || u.had > 0 || !own {
		return nil
	}
	var groups []*nightGroup
	var cfgs []simtest.Config
	for _, g := range u.state.Groups {
		if g.Fixed != "" || g.Run == nil || len(groups) == retriesMax {
			continue
		}
		cfg, _, err := simtest.ReadConfig(filepath.Join(u.Out, filepath.FromSlash(g.Run.Dir)))
		if err != nil {
			console.Line("%s is not tried again: %v", g.Kind, err)
			continue
		}
		cfg.Out = ""
		groups, cfgs = append(groups, g), append(cfgs, cfg)
	}
	if len(cfgs) == 0 {
		return nil
	}
	watch := Watch(console, cfgs, nil)
	results, err := pool.RunAll(ctx, cfgs, watch, false)
	watch.Stop()
	for i, r := range results {
		if r.Summary != nil && r.Summary.Verdict == checker.OK {
			u.state.fix(groups[i], "its run ends OK now")
		}
	}
	return unlessStopped(ctx, err)
}

// The states of a kind of failure.
const (
	FailureNew   = "new"
	FailureKnown = "known"
	FailureFixed = "fixed"
)

// status is one of them.
func (s *nightState) status(g *nightGroup) string {
	switch {
	case g.Fixed != "":
		return FailureFixed
	case g.Night == s.Nights:
		return FailureNew
	default:
		return FailureKnown
	}
}
