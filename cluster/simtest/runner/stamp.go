package runner

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness"
)

// stampFile holds the stamp of what the worker beside it was built from.
const stampFile = "stamp"

// stampOf stands for all that a worker is built from: names, sizes and times of the files of a source tree, the go command
// and its environment. The go command takes a second to see that nothing has changed, as long as it takes to find most bugs.
// The stamp is "" where only the go command can tell.
func stampOf(root, goCommand string) string {
	if usesOtherTrees(root) {
		return ""
	}
	h := sha256.New()
	add := func(file string) error {
		info, err := os.Stat(file)
		if err == nil {
			fmt.Fprintln(h, file, info.Size(), info.ModTime().UnixNano())
		}
		return err
	}
	err := filepath.WalkDir(root, func(file string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || file == root:
			return err
		case !e.IsDir():
			return add(file)
		case strings.HasPrefix(e.Name(), ".") || file == filepath.Join(root, harness.DefaultOut):
			return filepath.SkipDir
		}
		return nil
	})
	if err != nil || add(goCommand) != nil {
		return ""
	}
	for _, setting := range slices.Sorted(slices.Values(os.Environ())) {
		if strings.HasPrefix(setting, "GO") || strings.HasPrefix(setting, "CGO") {
			fmt.Fprintln(h, setting)
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

var outsideReplacement = regexp.MustCompile(`=>\s*"?(\.\.|/)`)

// usesOtherTrees says whether a build may read sources outside of root that can change.
func usesOtherTrees(root string) bool {
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil || outsideReplacement.Match(mod) || os.Getenv("GOWORK") != "" {
		return true
	}
	for dir := root; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.work")); err == nil {
			return true
		}
	}
	return false
}
