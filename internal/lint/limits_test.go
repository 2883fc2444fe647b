package lint_test

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// limitedPackages lists the packages whose limits must be configurable. Runs hold only kilobytes,
// so the code that resumes work after a constant limit would never run.
var limitedPackages = []string{"system/store", "system/mvcc", "raft/...", "pd/..."}

// limitName matches the names of sizes and limits.
var limitName = regexp.MustCompile(`(?i)max|limit|batch|bytes|size`)

// constantLimits lists the limits that may be constants, by reason.
var constantLimits = map[string]string{
	"part of the protocol or the data format, on which all nodes must agree": `
		KeySizeMax keysMax requestSizeMax shortValueMax groupSize MaxMerged logicalMax
		peersMax membersMax allocCountMax tsoCountMax SlowScoreMax`,
	"validates a setting or a request": `
		HashesMax SnapshotsSendingMax SnapshotWindowMax SnapshotChunkBytesMax messageBytesMax ReplicasMax labelsMax
		pauseMax policyMax gcBarriersMax lockTTLMax aheadMax`,
	"bounds a message for the real transport": `packetMax scanRegionsMax scanBytesMax detailBytesMax`,
	"protects memory by dropping work, so a tiny value breaks liveness by design": `
		MaxNonMembers batchedSnapshotBytesMax readiesMax
		brokenKeysMax heldMax waitEdgesMax EvictionsMax snapshotBytesMax versionReportsMax nodesMax`,
	"small enough for the step pd-mock-members to reach it": `changesMax`,
	"an estimate, threshold or retry count that divides no work into parts": `
		envelopeBytes scanCost rescanBytes missedRenewalsMax promoteLagMax tsoBatchMS HistoryMax
		weightUnit newStoreBytes receivingSnapshotsMax TimeoutFactorMax gcIntervalMax gcDelayMax
		failuresMax readsPerKeyMax recordBytesMin overrideStep`,
	"the initial capacity of a buffer, which changes no result": `envelopesMax sparePacketsMax typicalBytes`,
	"bounds a random sample, which no later step resumes":       `regionsScannedMax candidatesMax sourcesMax targetsMax`,
}

// TestLimitsAreConfigurable rejects constants that are named or written like a size or a limit.
func TestLimitsAreConfigurable(t *testing.T) {
	t.Parallel()
	repo, used := load(t), map[string]bool{}
	for _, names := range constantLimits {
		for name := range strings.FieldsSeq(names) {
			used[name] = false
		}
	}
	for _, file := range repo.sources {
		if file.test || !slices.ContainsFunc(limitedPackages, func(p string) bool { return matches(p, file.pkg()) }) {
			continue
		}
		for _, name := range limitConstants(file.syntax) {
			if _, allowed := used[name.Name]; !allowed {
				t.Errorf("%s: %s is a constant limit: make it a Config field with a row in cluster/simtest/internal/knobs/table.go",
					repo.fset.Position(name.Pos()), name.Name)
			}
			used[name.Name] = true
		}
	}
	for name, found := range used {
		if !found {
			t.Errorf("%s is no longer a constant limit: remove it from constantLimits", name)
		}
	}
}

// limitConstants returns the constants of a file whose name matches limitName or whose value is a
// shifted number, such as 1 << 20.
func limitConstants(file *ast.File) (names []*ast.Ident) {
	ast.Inspect(file, func(node ast.Node) bool {
		decl, ok := node.(*ast.GenDecl)
		if !ok || decl.Tok != token.CONST {
			return true
		}
		for _, spec := range decl.Specs {
			spec := spec.(*ast.ValueSpec)
			for i, value := range spec.Values {
				shift, _ := value.(*ast.BinaryExpr)
				literal, _ := value.(*ast.BasicLit)
				named := limitName.MatchString(spec.Names[i].Name) && (literal == nil || literal.Kind != token.STRING)
				if named || shift != nil && shift.Op == token.SHL && isNumber(shift.Y) {
					names = append(names, spec.Names[i])
				}
			}
		}
		return false
	})
	return names
}

func isNumber(e ast.Expr) bool {
	_, ok := e.(*ast.BasicLit)
	return ok
}
