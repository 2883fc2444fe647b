package lint_test

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

// standardTerms maps this project's former terms to the standard terms of TiKV, PD, etcd raft,
// Pebble or Jepsen. Identifiers must not contain the former terms.
var standardTerms = map[string]string{
	"believer": "stale view",
	"chore":    "admin command",
	"driver":   "PD",
	"gallery":  "bug bench",
	"garden":   "ballast",
	"heir":     "merge target",
	"letter":   "message",
	"mailbag":  "mailbox",
	"outcast":  "quarantined peer",
	"sleeper":  "hibernating peer",
	"storm":    "burst",
	"witness":  "served at (in TiKV a witness is a replica without data)",
}

// allowedIdentifiers matches the identifiers that use such a word in its ordinary sense.
var allowedIdentifiers = regexp.MustCompile(`^(letters|IsLetter)$`)

// runPackages lists the packages that use driver.Driver.
var runPackages = []string{"harness/...", "cluster/simtest/...", "cmd/...", "workloads"}

// identifierWords splits camelCase and snake_case.
var identifierWords = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)

func TestIdentifiersUseStandardTerms(t *testing.T) {
	t.Parallel()
	repo := load(t)
	for _, file := range repo.sources {
		if file.generated || file.nested || matches("harness/simproc/...", file.pkg()) {
			continue
		}
		ast.Inspect(file.syntax, func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			if !ok || allowedIdentifiers.MatchString(id.Name) {
				return true
			}
			for _, word := range identifierWords.FindAllString(id.Name, -1) {
				word = strings.TrimSuffix(strings.ToLower(word), "s")
				// Outside the store, "driver" means the harness's driver or a database/sql driver.
				exempt := word == "driver" && matchesAny(runPackages, file.pkg())
				if better := standardTerms[word]; better != "" && !exempt {
					t.Errorf("%s: %s: use %s instead of %s", repo.fset.Position(id.Pos()), id.Name, better, word)
				}
			}
			return true
		})
	}
}
