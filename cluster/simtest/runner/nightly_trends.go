package runner

import (
	"fmt"
	"slices"
	"time"
)

const (
	// trendNights is how many nights a trend shows, the newest ones; its picture is trendWidth by trendHeight pixels.
	trendNights             = 30
	trendWidth, trendHeight = 300.0, 48.0
)

// NightTrend is one number of each night, drawn as bars.
type NightTrend struct {
	Name string
	// Last is the newest, in words.
	Last string
	Bars []NightBar
}

// NightBar is a night in a trend, in pixels. Title says which it is, and its number.
type NightBar struct {
	X, Y, Width, Height float64
	Title               string
}

// trends are those of what the nights of a folder came to, the oldest night first.
func trends(past []pastNight) []NightTrend {
	past = past[max(0, len(past)-trendNights):]
	number := func(n float64) string { return fmt.Sprintf("%.0f", n) }
	return []NightTrend{
		newTrend("runs", past, func(n pastNight) float64 { return float64(n.Runs) }, number),
		newTrend("states reached", past, func(n pastNight) float64 { return float64(n.States) }, number),
		newTrend("time to the first failure", past, func(n pastNight) float64 { return n.FoundS }, func(s float64) string {
			if s == 0 {
				return "none found"
			}
			return time.Duration(s * float64(time.Second)).Round(time.Second).String()
		}),
	}
}

func newTrend(name string, past []pastNight, of func(pastNight) float64, words func(float64) string) NightTrend {
	t := NightTrend{Name: name}
	var values []float64
	for _, n := range past {
		values = append(values, of(n))
	}
	if len(values) == 0 {
		return t
	}
	most, width := max(slices.Max(values), 1), trendWidth/trendNights
	for i, v := range values {
		height := v / most * trendHeight
		t.Bars = append(t.Bars, NightBar{
			X: float64(i) * width, Y: trendHeight - height, Width: width - 1, Height: height,
			Title: past[i].Begun.UTC().Format("2006-01-02") + ": " + words(v),
		})
	}
	t.Last = words(values[len(values)-1])
	return t
}

// NightCell says how many runs of one night failed in one way.
type NightCell struct {
	Count int
	// Day is the column's heading, Title says more of the night.
	Day, Title string
}

// grid is a row of the grid of failures: one cell for each of the latest nights, the oldest first.
func (s *nightState) grid(g *nightGroup) (cells []NightCell) {
	first := max(0, len(s.Past)-trendNights)
	for i, n := range s.Past[first:] {
		night := s.Nights - (len(s.Past) - 1 - first - i)
		c := NightCell{Count: g.ByNight[night], Title: fmt.Sprintf("%s: %d of %d runs", n.Begun.UTC().Format("2006-01-02"), g.ByNight[night], n.Runs)}
		if c.Day = n.Begun.UTC().Format("Jan 2"); n.Source != "" {
			c.Title += ", " + n.Source
		}
		cells = append(cells, c)
	}
	return cells
}

// since says from which night on a failure is known, and what was tried then.
func (s *nightState) since(g *nightGroup) string {
	day, source := g.First.UTC().Format("2006-01-02"), ""
	for _, n := range s.Past {
		if !n.Begun.After(g.First) && n.Source != "" {
			source = ", " + n.Source
		}
	}
	return day + source
}
