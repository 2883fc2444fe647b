package toolchain

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ErrUnknownRevision is the error of Checkout for a revision that the repository lacks.
var ErrUnknownRevision = errors.New("unknown revision")

// Checkout returns a copy of a directory as of a revision of its Git repository, and the hash of that
// commit. The commit's files are copied to the user's cache once. The repository is not modified.
func Checkout(dir, revision string) (copied, commit string, err error) {
	commit, err = git(dir, nil, "rev-parse", "--verify", "--end-of-options", revision+"^{commit}")
	if err != nil {
		return "", "", fmt.Errorf("look up %s in the repository of %s (want a commit, a tag or a branch, or a "+
			"path that starts with . or /): %w: %w", revision, dir, ErrUnknownRevision, err)
	}

	root, rootErr := git(dir, nil, "rev-parse", "--show-toplevel")
	within, withinErr := git(dir, nil, "rev-parse", "--show-prefix")
	sources, cacheErr := CacheDir("sources")
	if err := cmp.Or(rootErr, withinErr, cacheErr); err != nil {
		return "", "", err
	}
	tree := filepath.Join(sources, commit)
	if err := exportCommit(root, commit, tree); err != nil {
		return "", "", fmt.Errorf("check out %s: %w", revision, err)
	}
	copied = filepath.Join(tree, within)
	_, err = os.Stat(copied)
	return copied, commit, err
}

// DescribeCheckout returns the Git revision of a directory, such as v1.2.0-3-g1a2b3c4-dirty, or "" outside
// of a repository.
func DescribeCheckout(dir string) string {
	revision, _ := git(dir, nil, "describe", "--tags", "--always", "--dirty")
	return revision
}

// exportCommit atomically creates the directory tree with the files of a commit, unless it exists.
func exportCommit(repository, commit, tree string) error {
	if _, err := os.Stat(tree); err == nil {
		return nil
	}
	work, err := os.MkdirTemp(filepath.Dir(tree), "export-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }() // leftovers in the cache are harmless

	files := filepath.Join(work, "files")
	// A separate index leaves the user's staged changes alone.
	index := []string{"GIT_INDEX_FILE=" + filepath.Join(work, "index")}
	if _, err := git(repository, index, "read-tree", commit); err != nil {
		return err
	}
	if _, err := git(repository, index, "checkout-index", "--all", "--prefix="+files+"/"); err != nil {
		return err
	}
	err = os.Rename(files, tree)
	if os.IsExist(err) { // another process was faster
		return nil
	}
	return err
}

// git runs Git in a directory with additional environment variables, and returns its output without
// the final newline.
func git(dir string, env []string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %s", args[0], cmp.Or(strings.TrimSpace(stderr.String()), err.Error()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}
