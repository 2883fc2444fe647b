package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/store"
)

// A node on a copy of its directory needs a stricter confirmation; see watermark.Rejoin. The file
// system knows the difference, because a copy of a file is another file.

const (
	// originalFile holds its own fileID, so the two differ in a copy.
	originalFile = "original"
	// touchInterval is the time between two changes of that file's modification time. Without them,
	// rsync would leave the file in place when it puts a copy back.
	touchInterval = time.Second
)

// isCopy reports whether the data directory is a copy that no start has confirmed yet.
func (s *Settings) isCopy() (bool, error) {
	path := filepath.Join(s.Data, originalFile)
	recorded, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(recorded) == 0) {
		return false, s.markOriginal()
	}
	return string(recorded) != fileID(path), err
}

// markOriginal declares the data directory to be the node's latest.
func (s *Settings) markOriginal() error {
	f, err := os.Create(filepath.Join(s.Data, originalFile))
	if err != nil {
		return err
	}
	_, writeErr := f.WriteString(fileID(f.Name()))
	return errors.Join(writeErr, f.Sync(), f.Close())
}

// watchOriginal logs why a node on a copy waits, and marks the copy as the original once the wait has
// ended. It ends with ctx.
func (n *node) watchOriginal(ctx context.Context) {
	nextWarning := time.Now()
	for ; ctx.Err() == nil; time.Sleep(touchInterval) {
		_ = os.Chtimes(filepath.Join(n.Data, originalFile), time.Time{}, time.Now()) // the next call retries
		if !n.runsOnCopy.Load() {
			continue
		}
		if note := n.describeWait(ctx); note == "" {
			n.runsOnCopy.Store(n.markOriginal() != nil)
		} else if time.Now().After(nextWarning) {
			n.log.Warn("not voting", "reason", note)
			nextWarning = time.Now().Add(admissionLogInterval)
		}
	}
}

// describeWait describes the wait of a node on a copy, or returns "" once that has ended.
func (n *node) describeWait(ctx context.Context) string {
	var isWaiting bool
	var awaited string
	err := n.inspect(ctx, func(s *store.Store, m *pd.Member) {
		if s == nil {
			awaited = xslices.Join(m.AwaitedPeers(), " and ", wire.PDMemberName)
			isWaiting = m.IsRejoining()
			return
		}
		awaited = xslices.Join(s.AwaitedPeers(), " and ", RoleStore.NodeName)
		isWaiting = s.IsRejoining()
	})
	intro := fmt.Sprintf("The data directory of %s is a copy, which may lack acknowledged writes", n.name())
	switch {
	case err == nil && !isWaiting:
		return ""
	case err != nil || awaited == "":
		return intro + ". The node votes again in a few seconds, unless another node knows of a loss."
	}
	return fmt.Sprintf("%s, so the node waits for %s. If those nodes are lost, and you accept "+
		"the risk, create the file %s, and restart %s.", intro, awaited, filepath.Join(n.Data, useAnywayFile), n.name())
}
