package store

import (
	gofail "go.etcd.io/gofail/runtime"

	"ordeal/internal/gofailenv"
)

// By now, gofail has been initialized without its environment variables.
func init() { gofailenv.Restore() }

// The store's failpoints. The nemesis finds them in gofail's registry by their prefixes, so a new
// one becomes a fault without further registration. Adding one changes the generated schedules.
var (
	// At these points a store can lose power or stall.
	crashAfterApply         = newFailpoint("crashAfterApply")
	crashAfterCommit        = newFailpoint("crashAfterCommit")
	crashAfterCommitMerge   = newFailpoint("crashAfterCommitMerge")
	crashAfterDestroy       = newFailpoint("crashAfterDestroy")
	crashAfterPrepareMerge  = newFailpoint("crashAfterPrepareMerge")
	crashAfterRollbackMerge = newFailpoint("crashAfterRollbackMerge")
	crashAfterSnapshot      = newFailpoint("crashAfterSnapshot")
	crashAfterSplit         = newFailpoint("crashAfterSplit")
	crashBeforeCommitMerge  = newFailpoint("crashBeforeCommitMerge")
	crashBeforeSnapshot     = newFailpoint("crashBeforeSnapshot")
	crashBeforeSplitChild   = newFailpoint("crashBeforeSplitChild")
	crashInSnapshot         = newFailpoint("crashInSnapshot")

	// At these points the operation can also fail.
	errorAskPD         = newFailpoint("errorAskPD")
	errorBuildSnapshot = newFailpoint("errorBuildSnapshot")
	errorConfChange    = newFailpoint("errorConfChange")
	errorPropose       = newFailpoint("errorPropose")
	errorRead          = newFailpoint("errorRead")
	errorSnapshotChunk = newFailpoint("errorSnapshotChunk")

	// At this point a leader can be made to compact its log as if the store's logs exceeded their
	// budget. Its prefix hides it from the nemesis.
	forceCompactLog = newFailpoint("forceCompactLog")
)

// failpoint is a named place in the store's code at which a test can inject a fault.
type failpoint struct {
	// name is the name in gofail's registry, which is also passed to Config.Failpoint.
	name string
	// gate only decides whether Config.Failpoint is called. The value of its term is ignored.
	gate *gofail.Failpoint
}

// newFailpoint registers a failpoint with gofail. It is called only to initialize package-level
// variables.
func newFailpoint(name string) failpoint {
	return failpoint{name: name, gate: gofail.NewFailpoint(name)}
}

// evalFailpoint evaluates a failpoint for a region (0 for none), and reports whether the operation
// must fail. It panics if the hook crashes the store, so the caller must hold no lock and must not
// be inside a call from a library.
//
// A store without Config.Failpoint never evaluates gofail's terms.
func (s *Store) evalFailpoint(point failpoint, region uint64) (fail bool) {
	if s.cfg.Failpoint == nil {
		return false
	}
	if _, err := point.gate.Acquire(); err != nil {
		return false // the failpoint is disabled
	}
	return s.cfg.Failpoint(point.name, region)
}
