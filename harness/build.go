package harness

import (
	"encoding/json"
	"slices"
)

// Build identifies the code that has performed a run. A seed repeats its run only on the same build.
type Build struct {
	// Files lists the executables and the files that describe the system, in a fixed order.
	Files []BuildFile `json:"files"`
	// Setup holds whatever else the system needs to use the files again, in a format of its own.
	Setup json.RawMessage `json:"setup,omitempty"`
}

// BuildFile is a file of a Build.
type BuildFile struct {
	// Path is where the file was during the run.
	Path string `json:"path"`
	// Hash is a hexadecimal hash of its content.
	Hash string `json:"hash"`
	// Needed is set if the runs of the build cannot be performed without the file. Such files are kept
	// in the user's cache.
	Needed bool `json:"needed,omitempty"`
}

// SameAs reports whether two builds are known, and have files with the same contents.
func (b Build) SameAs(other Build) bool {
	sameContent := func(x, y BuildFile) bool { return x.Hash == y.Hash && x.Hash != "" }
	return len(b.Files) > 0 && slices.EqualFunc(b.Files, other.Files, sameContent)
}
