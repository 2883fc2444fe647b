package lint_test

import (
	"go/ast"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

// storeComponents maps each component of store.Store to its files, as path.Match patterns. Other
// files may use a component's fields only to initialize it, so that all changes to its state are in
// one place.
var storeComponents = map[string][]string{
	"applier":     {"apply.go", "overlay.go"},
	"cuts":        {"cut.go"},
	"hashes":      {"consistency.go"},
	"health":      {"health.go"},
	"hibernator":  {"liveness.go"},
	"imports":     {"import*.go"},
	"logs":        {"compact.go"},
	"membership":  {"confchange*.go", "transfer.go"},
	"merges":      {"merge*.go"},
	"meter":       {"meter.go"},
	"operations":  {"request.go", "read.go", "releases.go", "flow_control.go", "reclaim.go"},
	"pacer":       {"pacing.go"},
	"pdClient":    {"pd_*.go", "region_heartbeat.go"},
	"quarantines": {"quarantine.go"},
	"recovery":    {"recovery*.go"},
	"rejoin":      {"rejoin.go"},
	"snapshots":   {"snapshot*.go"},
	"space":       {"space.go"},
	"splits":      {"split*.go"},
	"tasks":       {"tasks.go"},
	"transport":   {"transport.go"},
	"turn":        {"turn.go"},
}

// TestStoreComponentsOwnTheirFields checks that a component's fields are used only in the files
// listed in storeComponents. A composite literal may initialize the fields anywhere. The audit and
// the meter read the fields of all components.
func TestStoreComponentsOwnTheirFields(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	store := repo.packages["system/store"]
	info, files := store.info, store.files
	owner := make(map[types.Object]string) // field to owning component
	for _, file := range files {
		ast.Inspect(file.syntax, func(node ast.Node) bool {
			if part, ok := node.(*ast.TypeSpec); ok && embedsStore(part) {
				if storeComponents[part.Name.Name] == nil {
					t.Errorf("%s is a store component: add its files to storeComponents", part.Name.Name)
				}
				for field := range info.Types[part.Type].Type.(*types.Struct).Fields() {
					if !field.Embedded() {
						owner[field] = part.Name.Name
					}
				}
			}
			return true
		})
	}
	for _, file := range files {
		if strings.HasPrefix(file.path, "system/store/audit") || file.path == "system/store/meter.go" {
			continue
		}
		literalKeys := make(map[ast.Node]bool)
		ast.Inspect(file.syntax, func(node ast.Node) bool {
			if pair, ok := node.(*ast.KeyValueExpr); ok {
				literalKeys[pair.Key] = true
			}
			if name, ok := node.(*ast.Ident); ok && !literalKeys[name] && owner[info.Uses[name]] != "" {
				part := owner[info.Uses[name]]
				if !slices.ContainsFunc(storeComponents[part], func(pattern string) bool {
					own, err := path.Match("system/store/"+pattern, file.path)
					return own && err == nil
				}) {
					t.Errorf("%s: field %s of %s may only be used in %v: add a method there",
						repo.fset.Position(name.Pos()), name.Name, part, storeComponents[part])
				}
			}
			return true
		})
	}
}

// embedsStore reports whether a type is a store component, that is, whether it embeds *shared.
func embedsStore(declared *ast.TypeSpec) bool {
	fields, ok := declared.Type.(*ast.StructType)
	if !ok || len(fields.Fields.List) == 0 || len(fields.Fields.List[0].Names) > 0 {
		return false
	}
	pointer, ok := fields.Fields.List[0].Type.(*ast.StarExpr)
	return ok && types.ExprString(pointer.X) == "shared"
}
