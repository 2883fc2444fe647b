package objects

import (
	"maps"
	"slices"

	"ordeal/checker"
)

// Some recorders keep only whether an event created its key, and the version of the previous value.
// Such reports cannot be compared with each other, so they are compared with the known changes.

// firstRevision is the revision of the first change of an empty store.
const firstRevision = 2

// derivedVersion is the version of a put, as far as the known changes determine it.
type derivedVersion struct {
	// least is a lower bound, or 0 if the put may or may not have created its key.
	least int64
	// exact is set if the version equals least.
	exact bool
}

// deriveVersions returns the derived version of each known put.
func (l *changeLog) deriveVersions() map[changeID]derivedVersion {
	// The complete revisions are those of which all changes are known. Without a response, it is
	// unknown which keys a commit has deleted.
	isDelete := func(w checker.Change) bool { return w.Deleted }
	complete := slices.DeleteFunc(slices.Sorted(maps.Keys(l.commits)), func(revision int64) bool {
		o := l.commits[revision]
		return o.Outcome != checker.Ok && slices.ContainsFunc(o.Feed.Writes, isDelete)
	})
	versions := map[changeID]derivedVersion{}
	latest := map[string]checker.Change{}
	for _, c := range l.sorted {
		previous, written := latest[c.Key]
		latest[c.Key] = c.Change
		next := max(previous.Revision+1, firstRevision)
		from, _ := slices.BinarySearch(complete, next)
		to, _ := slices.BinarySearch(complete, c.Revision)
		// Unless all revisions between the two changes are complete, the key may have changed
		// there.
		consecutive := int64(to-from) == c.Revision-next
		switch before := versions[idOf(previous)]; {
		case c.Deleted || !consecutive:
		case !written || previous.Deleted:
			versions[idOf(c.Change)] = derivedVersion{least: 1, exact: true}
		default:
			versions[idOf(c.Change)] = derivedVersion{least: max(before.least, 1) + 1, exact: before.exact}
		}
	}
	return versions
}

// checkPartialVersions checks the events of the watches that lack complete versions.
func (l *changeLog) checkPartialVersions(responses []*checker.Op) {
	var versions map[changeID]derivedVersion
	for _, o := range responses {
		if o.Feed.Watch.Versions == checker.AllVersions {
			continue
		}
		if versions == nil {
			versions = l.deriveVersions()
		}
		for _, e := range o.Feed.Events {
			switch own := versions[idOf(e)]; {
			case e.Version == 1 && (own.least > 1 || e.Prev != nil || e.Deleted):
				l.report(wrongVersionName, faithful, o, nil, "%s is marked as a creation, but the key existed", e)
			case e.Version != 1 && own.least == 1 && o.Feed.Watch.Versions == checker.CreationsOnly:
				l.report(wrongVersionName, faithful, o, nil,
					"%s is not marked as a creation, but the key was absent", e)
			case e.Prev != nil && !versions[idOf(*e.Prev)].allows(e.Prev.Version):
				l.report(wrongVersionName, faithful, o, nil,
					"the previous value of %s has version %d, which contradicts the earlier puts", e, e.Prev.Version)
			}
		}
	}
}

// allows reports whether a put can have the reported version, which is 0 if it is unknown.
func (v derivedVersion) allows(reported int64) bool {
	return reported == 0 || reported == v.least || (reported > v.least && !v.exact)
}
