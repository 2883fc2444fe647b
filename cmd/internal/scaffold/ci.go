package scaffold

import (
	_ "embed"
	"os"
	"path/filepath"
	"strings"

	"ordeal"
)

// testEntry and workflow are the files of CIFiles that a user edits.
var (
	//go:embed faults_test.go.txt
	testEntry string
	//go:embed workflow.yaml
	workflow string
)

// CIFiles returns a Go test that executes the installed command, and a job of GitHub Actions that runs it, by
// their paths. The test shares its code with package ordealtest.
func CIFiles() (map[string]string, error) {
	source, err := ordeal.SourceDir()
	if err != nil {
		return nil, err
	}
	shared, err := os.ReadFile(filepath.Join(source, "servers", "ordealtest", "seeds.go"))
	_, code, _ := strings.Cut(string(shared), "import (")
	return map[string]string{
		"faulttest/faults_test.go":     testEntry,
		"faulttest/seeds_test.go":      "// This file comes from `ordeal init -ci`.\n\npackage faulttest\n\nimport (" + code,
		"faulttest/.gitignore":         "/out/\n",
		".github/workflows/ordeal.yml": workflow,
	}, err
}
