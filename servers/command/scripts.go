package command

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A system can change without any executable changing: in a script, in a module that the script imports,
// or in another file of the project. Ordeal finds those files by their names.

var (
	// projectPath captures a path below $SRC in an ordeal.yaml.
	projectPath = regexp.MustCompile(`\$\{?SRC\b\}?/?([\w./-]*)`)
	// scriptWord matches what may name a file in a script.
	scriptWord = regexp.MustCompile(`[\w./-]*\w`)
)

// scriptExtensions lists the files that count in a directory that is named as a whole. Its other files
// may be the results of runs.
var scriptExtensions = []string{".py", ".sh", ".js", ".mjs", ".ts", ".rb", ".pl", ".lua", ".php", ".jar", ".class"}

// projectFiles holds a hash of each file that a system uses, by its path.
type projectFiles map[string]string

// addNamedIn adds the files below the directory src that a value of an ordeal.yaml names.
func (files projectFiles) addNamedIn(value, src string) {
	for _, match := range projectPath.FindAllStringSubmatch(value, -1) {
		root := filepath.Join(src, match[1])
		// What cannot be read has no hash.
		_ = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			switch {
			case err == nil && e.IsDir() && path != root && strings.HasPrefix(e.Name(), "."):
				return fs.SkipDir
			case path == root || slices.Contains(scriptExtensions, filepath.Ext(path)):
				files.add(path)
			}
			return nil
		})
	}
}

// add adds a regular file and, if it is a script, the files that it names relative to its directory.
func (files projectFiles) add(path string) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || files[path] != "" {
		return
	}
	content, _ := os.ReadFile(path) // the system cannot read it either
	if bytes.IndexByte(content, 0) >= 0 {
		files[path] = fmt.Sprintf("%08x", crc32.ChecksumIEEE(content))
		return
	}
	files[path] = shortHash(string(content))
	extension := filepath.Ext(path)
	if !bytes.HasPrefix(content, []byte("#!")) && !slices.Contains(scriptExtensions, extension) {
		return
	}
	for _, word := range scriptWord.FindAllString(string(content), -1) {
		_, afterVariable, _ := strings.Cut(word, "/")
		module := strings.ReplaceAll(word, ".", "/") + extension
		for _, name := range []string{word, afterVariable, word + extension, module} {
			files.add(filepath.Join(filepath.Dir(path), name))
		}
	}
}
