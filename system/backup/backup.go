package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// fileBytesMax is about where a file ends, in bytes of keys and values. What was interrupted goes on at the file that
	// was not complete.
	fileBytesMax = 256 << 20
	// patience is how long a cluster may answer nothing before a backup or a restore gives up.
	patience = time.Minute
	// pause is that between two attempts, each of which the client has made something of already.
	pause = 100 * time.Millisecond
	// tellEvery is how often people hear how far it is.
	tellEvery = 2 * time.Second
)

// Client is what a backup needs of a cluster: the calls of client.Client, or of client.TxnClient.
type Client interface {
	ScanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error)
	BatchPutPart(pairs []*kvrpcpb.KvPair) (done int, err error)
	DeleteRange(start, end []byte) (done []byte, positions []*ordealpb.ServedAt, err error)
}

// Job is a backup or a restore. It belongs to the function that Proc was given to.
type Job struct {
	Proc   world.Proc
	Client Client
	// Cluster is the id of Client's cluster. ClusterNamed says that the caller has chosen the cluster by that id.
	Cluster      uint64
	ClusterNamed bool
	// Dir is the folder of the backup.
	Dir string
	// Tell hears now and then how far it is, and at which key.
	Tell func(Total, []byte)
	// Now is the time of day, which the manifest has for people.
	Now func() time.Time
	// FileBytesMax is about where a file ends; 0 is for people.
	FileBytesMax int64

	told world.Time
}

func (j *Job) tell(t Total, at []byte) {
	if now := j.Proc.Now(); j.Tell != nil && now.Sub(j.told) >= tellEvery {
		j.told = now
		j.Tell(t, at)
	}
}

// insist does f until it succeeds, ctx ends, or the cluster has not answered for too long. f must be such that it may be
// done twice.
func (j *Job) insist(ctx context.Context, f func() error) error {
	for began := j.Proc.Now(); ; {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := f()
		if err == nil || errors.Is(err, kvclient.ErrInvalid) || j.Proc.Now().Sub(began) > patience {
			return err
		}
		j.Proc.Sleep(pause)
	}
}

// read returns a page of the cluster, as client.Client.ScanPart does.
func (j *Job) read(ctx context.Context, from, to []byte) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	err = j.insist(ctx, func() (err error) {
		pairs, next, last, err = j.Client.ScanPart(from, to, region.ScanLimitMax)
		return err
	})
	return pairs, next, last, err
}

// Backup writes the pairs of [from, to) into the folder. A backup of the same range that was interrupted there goes on.
func (j *Job) Backup(ctx context.Context, from, to []byte) (Manifest, error) {
	if err := region.CheckRange(from, to); err != nil {
		return Manifest{}, err
	}
	m, err := j.begin(from, to)
	for err == nil && m.Unfinished {
		if err = j.nextFile(ctx, &m); err == nil {
			err = m.write(j.Dir)
		}
	}
	return m, err
}

// begin makes the folder ready, and returns the manifest to go on with.
func (j *Job) begin(from, to []byte) (Manifest, error) {
	fresh := Manifest{
		Kind: kind, Version: version, Consistency: consistency, From: from, To: to, Began: j.Now().UTC(), Unfinished: true, Next: from,
		Cluster: j.Cluster,
	}
	if err := os.MkdirAll(j.Dir, 0o755); err != nil {
		return fresh, err
	}
	m, err := Read(j.Dir)
	switch {
	case errors.Is(err, ErrNone):
		found, err := os.ReadDir(j.Dir)
		if err == nil && len(found) > 0 {
			err = fmt.Errorf("%s holds other things, such as %s: take a folder that is empty or new", j.Dir, found[0].Name())
		}
		if err != nil {
			return fresh, err
		}
		return fresh, fresh.write(j.Dir)
	case err != nil:
		return m, err
	case !m.Unfinished:
		return m, fmt.Errorf("%s has a backup of %s already: take another folder", j.Dir, m.Ended.Format(time.DateTime))
	case j.isOtherCluster(m):
		return m, fmt.Errorf("%s has an unfinished backup of cluster %d, and this is cluster %d: go on with that cluster, or take "+
			"another folder", j.Dir, m.Cluster, j.Cluster)
	case !bytes.Equal(m.From, from) || !bytes.Equal(m.To, to):
		return m, fmt.Errorf("%s has an unfinished backup of another range, %s: name that range, or take another folder", j.Dir,
			rangeText(m.From, m.To))
	}
	return m, sweep(j.Dir)
}

// isOtherCluster says whether a backup was made of another cluster than the job's.
func (j *Job) isOtherCluster(m Manifest) bool { return m.Cluster != 0 && m.Cluster != j.Cluster }

// sweep removes what an interrupted backup has left.
func sweep(dir string) error {
	left, err := filepath.Glob(filepath.Join(strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`).Replace(dir), "*.new"))
	for _, path := range left {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// rangeText is a range for people.
func rangeText(from, to []byte) string {
	begin, end := "the beginning", "the end"
	if len(from) > 0 {
		begin = region.FormatKey(from)
	}
	if len(to) > 0 {
		end = region.FormatKey(to)
	}
	return begin + " to " + end
}

// nextFile writes the next file, and notes it in m.
func (j *Job) nextFile(ctx context.Context, m *Manifest) (err error) {
	w, err := create(j.Dir, len(m.Files))
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			w.abandon()
		}
	}()
	most := cmp.Or(j.FileBytesMax, fileBytesMax)
	next, last := m.Next, false
	for !last && w.file.Bytes < most {
		pairs, after, end, err := j.read(ctx, next, m.To)
		if err != nil {
			return err
		}
		next, last = after, end
		if err := w.write(pairs); err != nil {
			return err
		}
		so := m.Total
		so.add(w.file.Total)
		j.tell(so, next)
	}
	f, err := w.finish()
	if err != nil {
		return err
	}
	m.Files = append(m.Files, f)
	m.add(f.Total)
	m.Next = next
	if last {
		m.Unfinished, m.Next, m.Ended = false, nil, j.Now().UTC()
	}
	return nil
}
