package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// A replica that has applied other entries than its leader may hold the only copy of acknowledged
// writes. The store takes it out of service, and the node leaves a note in its data directory. While
// that exists, the replica keeps its data, and doctor reports it. A member of PD has only one replica,
// so it exits.

const (
	// divergedPath is the path at which a node lists its notes, and its wait on a copy.
	divergedPath = "/diverged.json"
	// divergedPrefix starts the name of a note, which continues with the peer's ID.
	divergedPrefix = "diverged-"
)

// divergedFile returns the path of the note about a peer.
func (s *Settings) divergedFile(peer uint64) string {
	return filepath.Join(s.Data, fmt.Sprintf("%s%d.json", divergedPrefix, peer))
}

// onDiverged writes the note about a replica.
func (n *node) onDiverged(e event.Diverged) {
	path := n.divergedFile(e.Peer)
	note := fmt.Sprintf("The replicas of region %d on stores %d and %d have diverged: %s. A node has lost writes, "+
		"or has run on an older copy of its directory. The replica on store %[2]d has stopped, and may hold "+
		"acknowledged writes that the others lack. Copy its directory if you need them. "+
		"Then delete %[5]s, and PD replaces the replica.", e.Region, n.ID, e.LeaderStore, e.Reason, path)
	n.log.Error(note)
	if err := writeAtomic(path, note); err != nil {
		n.stopIncompatible(fmt.Errorf("region %d has diverged: %w", e.Region, err))
	}
}

// onMemberDiverged writes the note about this member of PD, and stops it.
func (n *node) onMemberDiverged(e event.Diverged) {
	note := fmt.Sprintf("%s and %s have diverged: %s. A member has lost writes, or has run on an older copy of its "+
		"directory, so PD may have lost recent changes. Check `ordeal ctl settings` and `ordeal ctl stores`. Then %s. "+
		"If PD has no leader, rebuild it as `ordeal ctl -at=STORE doctor` advises",
		n.name(), wire.PDMemberName(e.LeaderStore), e.Reason, n.replacement())
	n.stopIncompatible(errors.Join(errors.New(note), writeAtomic(n.divergedFile(e.Peer), note)))
}

// checkNotDiverged returns the note about a member of PD as an error, if there is one.
func (s *Settings) checkNotDiverged() error {
	var note string
	err := readJSON(s.divergedFile(uint64(s.id())), &note)
	if s.Role != RolePD || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, errors.New(note))
}

// keepsDiverged reports whether a peer may have a note.
func (n *node) keepsDiverged(peer uint64) bool {
	_, err := os.Stat(n.divergedFile(peer))
	return !errors.Is(err, fs.ErrNotExist)
}

// serveDiverged serves divergedPath.
func (n *node) serveDiverged(w http.ResponseWriter, r *http.Request) {
	files, err := os.ReadDir(n.Data)
	notes := []string{}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), divergedPrefix) && filepath.Ext(f.Name()) == ".json" {
			var note string
			err = errors.Join(err, readJSON(filepath.Join(n.Data, f.Name()), &note))
			notes = append(notes, note)
		}
	}
	if err != nil {
		notes = append(notes, fmt.Sprintf("%s cannot read its notes about diverged replicas: %v.", n.name(), err))
	}
	if n.runsOnCopy.Load() {
		notes = append(notes, n.describeWait(r.Context()))
	}
	writeJSON(w, xslices.Without(notes, ""))
}

// divergenceNotes returns the notes of the given nodes.
func (c *StatusClient) divergenceNotes(ctx context.Context, nodes []NodeAddrs) []string {
	return slices.Concat(fetchFromEach[[]string](ctx, c, nodes, divergedPath)...)
}
