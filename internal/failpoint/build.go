package failpoint

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// overlay is the JSON file read by go build -overlay.
type overlay struct{ Replace map[string]string }

// Build plants the named bugs of the module at moduleRoot, or all if it is given no name. It returns
// the path of the overlay file and the names of the bugs' failpoints.
//
// The error lists every section that is invalid or no longer matches the source. The overlay then
// has all other sections.
//
// Build writes only under cacheDir, using content-addressed paths, so a second call writes nothing
// and concurrent processes do not interfere. Because cacheDir holds Go files, its name must start
// with a dot if it is inside a module.
func Build(moduleRoot, cacheDir string, bugs ...string) (overlayJSON string, points []string, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("plant bugs:\n%w", err)
		}
	}()
	root, err := filepath.Abs(moduleRoot)
	if err != nil {
		return "", nil, err
	}
	cacheDir, err = filepath.Abs(cacheDir)
	if err != nil {
		return "", nil, err
	}
	bySource, errs := readBugs(root, bugs)

	o := overlay{Replace: map[string]string{}}
	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		file := filepath.Join(root, filepath.FromSlash(source))
		text, planted, err := plant(root, file, bySource[source])
		errs = append(errs, err)
		if len(planted) == 0 {
			continue
		}
		o.Replace[file], err = writeCached(cacheDir, filepath.Base(file), text)
		if err != nil {
			return "", nil, err
		}
		points = append(points, planted...)
	}
	text, _ := json.MarshalIndent(o, "", "\t") // a map of strings always marshals
	overlayJSON, err = writeCached(cacheDir, "overlay.json", text)
	return overlayJSON, points, errors.Join(append(errs, err)...)
}

// writeCached writes a file to a content-addressed directory, unless it already exists.
func writeCached(cacheDir, name string, text []byte) (string, error) {
	sum := sha256.Sum256(text)
	dir := filepath.Join(cacheDir, hex.EncodeToString(sum[:16]))
	file := filepath.Join(dir, name)
	if have, err := os.ReadFile(file); err == nil && bytes.Equal(have, text) {
		return file, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	// Write to a temporary file and rename it, so that readers never see a partial file.
	temp, err := os.CreateTemp(dir, name+".*")
	if err != nil {
		return "", err
	}
	_, err = temp.Write(text)
	err = errors.Join(err, temp.Close())
	if err == nil {
		err = os.Rename(temp.Name(), file)
	}
	if err != nil {
		return "", errors.Join(err, os.Remove(temp.Name()))
	}
	return file, nil
}
