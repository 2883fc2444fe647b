package runs

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"time"

	"ordeal/internal/xslices"
)

// Build identifies the code that has performed a run. A seed repeats its run only on the same
// build.
type Build struct {
	// Files lists the executables and the files that describe the system, in a fixed order.
	Files []BuildFile `json:"files"`
	// Setup holds whatever else the system needs to use the files again, in a format of its own. It
	// may have secrets, so only PrivateFile stores it.
	Setup json.RawMessage `json:"setup,omitempty"`
	// Terms is nil if they are unknown.
	Terms *Terms `json:"terms,omitempty"`
}

// Terms describes a system and its test, so that a fix of the former can be distinguished from a
// weakening of the latter. The keys of the maps are names for the user, such as "views.members".
// The strings are hashes.
type Terms struct {
	// System holds all that determines the behavior of the system and its client.
	System map[string]string `json:"system,omitempty"`
	// Incomplete is set if the system also depends on something else, such as a script.
	Incomplete bool `json:"incomplete,omitempty"`
	// Checks holds the declarations that enable checks. Changing or removing one may weaken the
	// test.
	Checks map[string]string `json:"checks,omitempty"`
	// Limits holds the times from which time limits are derived. Raising one weakens the test.
	Limits map[string]time.Duration `json:"limits_ns,omitempty"`
	// Stress holds measures of the load. Lowering or removing one weakens the test.
	Stress map[string]int `json:"stress,omitempty"`
	// Other holds the remaining declarations, whose effect the summary of a run shows.
	Other map[string]string `json:"other,omitempty"`
}

// BuildFile is a file of a Build.
type BuildFile struct {
	// Path is where the file was during the run.
	Path string `json:"path"`
	// Hash is a hexadecimal hash of its content.
	Hash string `json:"hash"`
	// Needed is set if the runs of the build cannot be performed without the file. Such files are
	// kept in the user's cache.
	Needed bool `json:"needed,omitempty"`
	// OfTest is set if the file is no executable of the system under test, such as Ordeal's own.
	OfTest bool `json:"of_test,omitempty"`
}

// ChangedSince returns the base names of the files whose contents an earlier build does not have.
func (b Build) ChangedSince(earlier Build) []string {
	hashes := xslices.Map(earlier.Files, func(f BuildFile) string { return f.Hash })
	isChanged := func(f BuildFile) bool { return !slices.Contains(hashes, f.Hash) }
	return xslices.Select(b.Files, isChanged, func(f BuildFile) string { return filepath.Base(f.Path) })
}

// SameAs reports whether two builds are known, and have files with the same contents.
func (b Build) SameAs(other Build) bool {
	sameContent := func(x, y BuildFile) bool { return x.Hash == y.Hash && x.Hash != "" }
	return len(b.Files) > 0 && slices.EqualFunc(b.Files, other.Files, sameContent)
}
