package runs

import (
	_ "embed" // for the template of the page
	"errors"
	"fmt"
	"html/template"
	"io"
	"path"
	"path/filepath"
	"slices"

	"ordeal/internal/webstyle"
)

const (
	// CoveragePage is the page that Coverage.Write creates.
	CoveragePage = "coverage.html"
	// CoverageProfile is the profile that Coverage.Write creates. It is in the format of `go tool
	// cover`, and its counts are numbers of runs.
	CoverageProfile = "cover.out"
	// rarePercent is the share of runs below which a block counts as rare.
	rarePercent = 1
)

//go:embed coverage.html.tmpl
var coverageText string

// Block is a basic block of Go code.
type Block struct {
	// File is the import path of the package, followed by the file name.
	File string `json:"file"`
	// Range has the form "line.column,line.column".
	Range string `json:"range"`
	// Source is the source text that the page shows for the block.
	Source string `json:"source"`
	// Statements is the number of statements in the block.
	Statements int `json:"statements"`
	// Runs is the number of runs that entered the block.
	Runs int `json:"runs"`
}

// Coverage is the statement coverage of a series of runs. The zero value is empty.
type Coverage struct {
	// Runs is the number of runs that were measured.
	Runs int `json:"runs"`
	// Blocks lists all blocks of the measured packages, ordered by package.
	Blocks []Block `json:"blocks"`
}

// Merge adds the runs of o. If o measured different code, it replaces c.
func (c *Coverage) Merge(o Coverage) {
	same := func(a, b Block) bool { return a.File == b.File && a.Range == b.Range && a.Source == b.Source }
	if slices.EqualFunc(c.Blocks, o.Blocks, same) {
		c.Runs += o.Runs
		for i, b := range o.Blocks {
			c.Blocks[i].Runs += b.Runs
		}
	} else if o.Runs > 0 {
		*c = Coverage{Runs: o.Runs, Blocks: slices.Clone(o.Blocks)}
	}
}

// PackageCoverage is the coverage of one package.
type PackageCoverage struct {
	// Path is the import path of the package.
	Path string
	// Statements counts all statements of the package.
	Statements int
	// Covered counts the statements that at least one run executed.
	Covered int
	// Rare lists the blocks that fewer than 1% of the runs entered.
	Rare []Block
}

// Percent returns the share of covered statements, rounded down to one decimal.
func (p PackageCoverage) Percent() string {
	perMille := 1000 * p.Covered / max(p.Statements, 1)
	return fmt.Sprintf("%.1f%%", float64(perMille)/10)
}

// Packages returns the coverage by package.
func (c Coverage) Packages() (all []PackageCoverage) {
	for _, b := range c.Blocks {
		if len(all) == 0 || all[len(all)-1].Path != path.Dir(b.File) {
			all = append(all, PackageCoverage{Path: path.Dir(b.File)})
		}
		p := &all[len(all)-1]
		p.Statements += b.Statements
		if b.Runs > 0 {
			p.Covered += b.Statements
		}
		if b.Statements > 0 && 100*b.Runs < rarePercent*c.Runs {
			p.Rare = append(p.Rare, b)
		}
	}
	return all
}

// Write creates the page and the profile in dir. It does nothing if dir is "" or no run was
// measured.
func (c Coverage) Write(dir string) error {
	if c.Runs == 0 || dir == "" {
		return nil
	}
	profile := []byte("mode: count\n")
	for _, b := range c.Blocks {
		profile = fmt.Appendf(profile, "%s:%s %d %d\n", b.File, b.Range, b.Statements, b.Runs)
	}
	profileErr := ReplaceFile(filepath.Join(dir, CoverageProfile), func(w io.Writer) error {
		_, err := w.Write(profile)
		return err
	})

	page := template.Must(template.New("").Parse(coverageText))
	pageErr := ReplaceFile(filepath.Join(dir, CoveragePage), func(w io.Writer) error {
		return page.Execute(w, map[string]any{
			"CSS":      template.CSS(webstyle.CSS),
			"Runs":     c.Runs,
			"Packages": c.Packages(),
		})
	})
	return errors.Join(profileErr, pageErr)
}
