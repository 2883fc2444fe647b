package scaffold

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// compiledSchema returns Schema in the form of the validator.
var compiledSchema = sync.OnceValues(func() (*jsonschema.Schema, error) {
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(Schema))
	if err != nil {
		return nil, err
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource(SchemaFile, document); err != nil {
		return nil, err
	}
	return compiler.Compile(SchemaFile)
})

// validate returns the reasons why the text of an ordeal.yaml does not match Schema, or nil.
func validate(t *testing.T, text string) error {
	t.Helper()
	schema, err := compiledSchema()
	require.NoError(t, err)
	var file any
	require.NoError(t, yaml.Unmarshal([]byte(text), &file), text)
	return schema.Validate(file)
}

func TestSchemaAcceptsFilesOfRepository(t *testing.T) {
	t.Parallel()
	found := 0
	err := filepath.WalkDir("../../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && slices.Contains([]string{".git", "out"}, entry.Name()) {
			return fs.SkipDir // other tests create and remove directories
		}
		if entry.Name() == "ordeal.yaml" {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, validate(t, string(text)), path)
			found++
		}
		return nil
	})
	require.NoError(t, err)
	require.Greater(t, found, 10)
}

func TestSchemaRejectsMistakes(t *testing.T) {
	t.Parallel()
	const client = "client: {protocol: etcd, port: 1}\n"
	for keys, want := range map[string]string{
		client + "build: ./db\nbin: db\nsettings: {a: 1, b: [1], c: {values: 1}}\nknown: {check: a}": "",

		client + "node: 3":                                        "'node' not allowed",
		client + "faults: all":                                    "'faults' not allowed",
		client + "build: {pakage: .}":                             "'pakage' not allowed",
		client + "views: {a: {get: x, role: add}}":                "'role' not allowed",
		client + "known: [{chek: a}]":                             "'chek' not allowed",
		client + "services: {s3: {start: s3}}":                    "missing property 'faults'",
		client + "election: 5":                                    "want string",
		client + "rollback: sometimes":                            "must be one of",
		"client: {protocol: etc, port: 1}":                        "must be one of",
		"client: {protocol: etcd, port: 1, master: a}":            "'master' not allowed",
		"client: {protocol: http, get: {pat: /}, put: {path: /}}": "'pat' not allowed",
		"client: {run: ./client, arg: [a]}":                       "'arg' not allowed",
	} {
		err := validate(t, "start: $BIN\n"+keys)
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want, keys)
		}
	}
}
