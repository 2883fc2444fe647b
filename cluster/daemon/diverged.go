package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/internal/event"
)

// A replica that has applied other entries than its leader may hold the only copy of acknowledged
// writes. The store takes it out of service, and the node leaves a note in its data directory. While
// that exists, the replica keeps its data, and doctor reports it.

const (
	// divergedPath is the path at which a store lists its notes.
	divergedPath = "/diverged.json"
	// divergedPrefix starts the name of a note, which continues with the peer's ID.
	divergedPrefix = "diverged-"
)

// divergedFile returns the path of the note about a peer.
func (n *node) divergedFile(peer uint64) string {
	return filepath.Join(n.Data, fmt.Sprintf("%s%d.json", divergedPrefix, peer))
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

// keepsDiverged reports whether a peer may have a note.
func (n *node) keepsDiverged(peer uint64) bool {
	_, err := os.Stat(n.divergedFile(peer))
	return !errors.Is(err, fs.ErrNotExist)
}

// serveDiverged serves divergedPath.
func (n *node) serveDiverged(w http.ResponseWriter, _ *http.Request) {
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
		notes = append(notes, fmt.Sprintf("Store %d cannot read its notes about diverged replicas: %v.", n.ID, err))
	}
	writeJSON(w, notes)
}

// divergedReplicas returns the notes of the stores.
func (c *StatusClient) divergedReplicas(ctx context.Context, stores []NodeAddrs) []string {
	return slices.Concat(fetchFromEach[[]string](ctx, c, stores, divergedPath)...)
}
