package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// row is a scenario on the page: what each side reached, by the names of figures.
type row struct {
	sc      scenario
	sides   []string
	medians map[string]map[string]float64
	// pairs is how many there were, others how many cores other programs used at most.
	pairs  int
	others float64
}

func newRow(sc scenario, sides []string, runs []*result) row {
	r := row{sc: sc, medians: map[string]map[string]float64{}}
	for _, s := range sides {
		all := map[string][]float64{}
		for _, one := range runs {
			if one.Side != s {
				continue
			}
			r.others = max(r.others, one.Foreign)
			for _, f := range one.Figures {
				all[f.Name] = append(all[f.Name], f.Value)
			}
		}
		if len(all) == 0 {
			continue
		}
		r.sides, r.medians[s] = append(r.sides, s), map[string]float64{}
		for name, values := range all {
			r.pairs = max(r.pairs, len(values))
			r.medians[s][name] = median(values)
		}
	}
	return r
}

// writePage writes a table of all scenarios in Markdown, and a plot beside it.
func writePage(path string, rows []row) error {
	plot := strings.TrimSuffix(path, filepath.Ext(path)) + ".svg"
	var b strings.Builder
	fmt.Fprintf(&b, "# Speed, side by side\n\nMeasured on %s. Each figure is a median; sides took turns. README.md in `bench` says what each "+
		"side does.\n\n![Operations a second, as a share of the fastest](%s)\n\n", time.Now().Format("2 January 2006"), filepath.Base(plot))
	b.WriteString("| | side | operations/s | to the first | p50 | p99 | CPU an operation | runs | busy cores of others |\n" +
		"|---|---|---|---|---|---|---|---|---|\n")
	for _, r := range rows {
		for i, s := range r.sides {
			m, about, runs, others := r.medians[s], "", "", ""
			if i == 0 {
				about, runs, others = r.sc.about(), fmt.Sprint(r.pairs), fmt.Sprintf("%.1f", r.others)
			}
			fmt.Fprintf(&b, "| %s | %s | %.0f | %.2fx | %s ms | %s ms | %s µs | %s | %s |\n", about, called(s), m["ops/s"],
				m["ops/s"]/r.medians[r.sides[0]]["ops/s"], format(m["p50 ms"]), format(m["p99 ms"]), format(m["CPU us/op"]), runs, others)
		}
	}
	if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
		return err
	}
	return os.WriteFile(plot, []byte(drawRows(rows)), 0o644)
}

// called is what readers know a side by.
func called(side string) string {
	switch side {
	case "served":
		return "ordeal"
	case "hashicorp":
		return "hashicorp/raft"
	}
	return side
}

// Sizes of the plot, in pixels.
const (
	plotWidth, plotNames, barHeight, rowGap = 800, 130, 18, 34
)

// colours of the sides, in the order in which they appear.
var colours = []string{"#2d6cdf", "#8a8f98", "#d9902f", "#3c9a6a"}

// drawRows draws a bar for each side of each scenario, as long as its share of the fastest.
func drawRows(rows []row) string {
	var b strings.Builder
	var sides []string
	y := 0
	for _, r := range rows {
		fastest := 0.0
		for _, s := range r.sides {
			fastest = max(fastest, r.medians[s]["ops/s"])
		}
		y += rowGap
		fmt.Fprintf(&b, `<text x="8" y="%d" font-weight="bold">%s</text>`+"\n", y-8, r.sc.about())
		for _, s := range r.sides {
			who := called(s)
			if !slices.Contains(sides, who) {
				sides = append(sides, who)
			}
			rate, colour := r.medians[s]["ops/s"], colours[slices.Index(sides, who)%len(colours)]
			width := (plotWidth - plotNames - 80) * rate / fastest
			fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text><rect x="%d" y="%d" width="%.0f" height="%d" fill="%s"/>`+
				`<text x="%.0f" y="%d">%.0f/s</text>`+"\n",
				plotNames-8, y+13, who, plotNames, y, width, barHeight-3, colour, plotNames+width+6, y+13, rate)
			y += barHeight
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`+"\n"+
		`<rect width="100%%" height="100%%" fill="white"/>`+"\n%s</svg>\n", plotWidth, y+10, b.String())
}
