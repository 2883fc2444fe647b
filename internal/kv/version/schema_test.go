package version_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
)

var rewrite = flag.Bool("rewrite", false, "create the missing schema file of the current version")

const (
	// freezeCommand creates the schema file of the current version.
	freezeCommand = "go test ./internal/kv/version -run=TestSchemaIsFrozen -rewrite"
	// schemaHeader starts each schema file.
	schemaHeader = "# The persistent formats of version %d. Generated; never edit it after a release, " +
		"because upgrade tests start from its last commit.\n"
)

func schemaPath(v version.Version) string {
	return filepath.Join("testdata", fmt.Sprintf("v%d.txt", v))
}

// readSchema returns the lines of a schema file, without its header.
func readSchema(t *testing.T, path string) []string {
	text, err := os.ReadFile(path)
	require.NoError(t, err, "each supported version needs a schema file; to create that of a new version, run\n\t%s",
		freezeCommand)
	return strings.Split(strings.TrimSpace(string(text)), "\n")[1:]
}

// freeze creates the schema file of version v. It never replaces a file.
func freeze(path string, v version.Version, schema []string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, schemaHeader+"%s\n", v, strings.Join(schema, "\n"))
	return errors.Join(err, f.Close())
}

// missingFrom returns the lines that other lacks, indented and marked with the given sign.
func missingFrom(other, lines []string, sign string) string {
	var missing strings.Builder
	for _, line := range lines {
		if !slices.Contains(other, line) {
			fmt.Fprintf(&missing, "\t%s %s\n", sign, line)
		}
	}
	return missing.String()
}

// TestSchemaIsFrozen fails if a persistent or replicated format changes without a new version.
func TestSchemaIsFrozen(t *testing.T) {
	t.Parallel()
	schema := describeSchema(t)
	path := schemaPath(version.Current)
	if *rewrite {
		if err := freeze(path, version.Current, schema); !errors.Is(err, fs.ErrExist) {
			require.NoError(t, err)
		}
	}
	frozen := readSchema(t, path)
	changes := missingFrom(schema, frozen, "-") + missingFrom(frozen, schema, "+")
	if changes == "" {
		return
	}
	t.Fatalf(`a persistent format differs from internal/kv/version/%[1]s:

%[2]s
Builds of version %[3]d would misread it. Undo the change, or add a version:

	1. In internal/kv/version/version.go, declare V%[4]d, describe the change, and set Current to V%[4]d.
	2. Write the new format only if ClusterVersion() >= version.V%[4]d, and keep reading the old one.
	3. Run %[5]s

-rewrite never replaces a file. Only if version %[3]d was never released, delete its file and run step 3.`,
		path, changes, version.Current, version.Current+1, freezeCommand)
}

// TestSupportedVersionsRemainReadable fails if this build lacks a field or an enum value that one
// of its older versions may have stored.
func TestSupportedVersionsRemainReadable(t *testing.T) {
	t.Parallel()
	messages := describeMessages(storedMessages(t))
	for v := version.Oldest; v < version.Current; v++ {
		frozen := slices.DeleteFunc(readSchema(t, schemaPath(v)), func(line string) bool {
			return !strings.HasPrefix(line, "field ") && !strings.HasPrefix(line, "enum ")
		})
		if lost := missingFrom(messages, frozen, "-"); lost != "" {
			t.Errorf("this build supports version %d, but cannot read:\n\n%s\nRestore them, or raise Oldest.", v, lost)
		}
	}
}

func TestFreezeNeverReplacesAFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "v1.txt")
	require.NoError(t, freeze(path, 1, []string{"old"}))
	require.ErrorIs(t, freeze(path, 1, []string{"new"}), fs.ErrExist)
	require.Equal(t, []string{"old"}, readSchema(t, path))
}
