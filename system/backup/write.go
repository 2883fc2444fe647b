package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// batchBytesMax keeps batches small, so that other clients' requests can run between them.
	batchBytesMax = region.BatchBytesMax / 4
	// importBytesMax and importKeysMax limit an import, and so the memory of a restore. Each import gets a
	// region, which should be too small to split and too large to merge.
	importBytesMax = 48 << 20
	importKeysMax  = 400_000
	// importShareMin makes pairs worth an import from 1/importShareMin of its limit in bytes.
	importShareMin = 48
	// importTries is the number of attempts at an import, which any other entry of its region voids.
	importTries = 3
)

// writer writes the pairs of a backup, in key order.
type writer struct {
	*Job
	// from and to bound the part of the backup's range that is left.
	from, to []byte
	// pending holds the next pairs, and pendingBytes is their size.
	pending      []*kvrpcpb.KvPair
	pendingBytes int64
	// written includes the pairs of an earlier restore.
	written Total
}

// write writes the backup's pairs to the cluster, skipping the given number of leading pairs.
func (j *Job) write(ctx context.Context, m Manifest, skip int64) error {
	j.beginPhase(PhaseWrite, m.Total)
	w := &writer{Job: j, from: m.From, to: m.To}
	for _, f := range m.Files {
		if w.written.Pairs+f.Pairs <= skip {
			w.written.add(f.Total)
			continue
		}
		err := f.read(j.Dir, func(p pair) error {
			if w.written.Pairs < skip {
				w.written.add(Total{Pairs: 1, Bytes: p.bytes()})
				return nil
			}
			if skip > 0 && w.written.Pairs == skip && len(w.pending) == 0 {
				w.from = bytes.Clone(p.Key)
			}
			return w.add(ctx, p)
		})
		if err != nil {
			return err
		}
	}
	for len(w.pending) > 0 {
		if err := w.writePart(ctx, w.to); err != nil {
			return err
		}
	}
	return nil
}

// add appends a pair to the pending ones, and first writes as many of those as it must.
func (w *writer) add(ctx context.Context, p pair) error {
	key := bytes.Clone(p.Key)
	for len(w.pending) == importKeysMax || (len(w.pending) > 0 && w.pendingBytes+p.bytes() > w.importBytesMax()) {
		if err := w.writePart(ctx, key); err != nil {
			return err
		}
	}
	w.pending = append(w.pending, &kvrpcpb.KvPair{Key: key, Value: bytes.Clone(p.Value)})
	w.pendingBytes += p.bytes()
	return nil
}

func (j *Job) importBytesMax() int64 { return cmp.Or(j.ImportBytesMax, importBytesMax) }

// writePart writes the pending pairs of one region, by an import if that is possible. All pending keys
// precede end.
func (w *writer) writePart(ctx context.Context, end []byte) error {
	part := w.Client.Part(w.from, end)
	var isEmpty bool
	err := w.retry(ctx, w.from, w.to, func() (err error) {
		isEmpty, err = part.Mark()
		return err
	})
	if err != nil {
		return err
	}

	pairs := w.pendingIn(part)
	if isEmpty && totalOf(pairs).Bytes > w.importBytesMax()/importShareMin && part.CanIngest() {
		_ = part.Isolate() // otherwise the import is merely more likely to fail
		err = w.importPart(ctx, part)
	}
	for err == nil && len(w.pendingIn(part)) > 0 {
		err = w.writeBatch(ctx)
	}
	w.from = part.To
	return err
}

// pendingIn returns the pending pairs of a part that begins at or before them.
func (w *writer) pendingIn(part *kvclient.Part) []*kvrpcpb.KvPair {
	n, _ := slices.BinarySearchFunc(w.pending, part.To, func(p *kvrpcpb.KvPair, end []byte) int {
		if len(end) == 0 {
			return -1
		}
		return bytes.Compare(p.GetKey(), end)
	})
	return w.pending[:n]
}

// importPart ingests the pending pairs of a part. It writes none if the cluster keeps refusing that.
func (w *writer) importPart(ctx context.Context, part *kvclient.Part) error {
	for range importTries {
		var pairs []*kvrpcpb.KvPair
		var refusal error
		err := w.writeOnce(ctx, part, true /* fills */, func(isEmpty bool) error {
			if pairs = w.pendingIn(part); !isEmpty || len(pairs) == 0 {
				pairs = nil
				return nil
			}
			err := part.Ingest(pairs)
			if errors.Is(err, kvclient.ErrNotExecuted) {
				refusal = err
				return nil
			}
			return err
		})
		switch {
		case err != nil || len(pairs) == 0:
			return err
		case refusal == nil:
			w.advance(len(pairs))
			return nil
		case errors.Is(refusal, world.ErrTimeout):
			return nil // a silent member would delay every attempt
		}
	}
	return nil
}

// writeBatch writes those of the first pending pairs whose keys are absent, through the log of their region.
func (w *writer) writeBatch(ctx context.Context) error {
	part := w.Client.Part(w.pending[0].GetKey(), w.to)
	done := 0
	err := w.writeOnce(ctx, part, true /* fills */, func(bool) (err error) {
		pairs := w.pendingIn(part)
		done, err = w.Client.PutMissingPart(pairs[:region.BatchLength(pairs, region.BatchKeysMax, batchBytesMax)])
		return err
	})
	if err == nil {
		w.advance(done)
	}
	return err
}

// advance records that the first n pending pairs were written.
func (w *writer) advance(n int) {
	done := totalOf(w.pending[:n])
	w.written.add(done)
	_ = os.WriteFile(w.Journal, strconv.AppendInt(nil, w.written.Pairs, 10), 0o600)
	w.report(w.Progress, w.written, w.pending[n-1].GetKey())
	clear(w.pending[:n])
	w.pending = w.pending[n:]
	w.pendingBytes -= done.Bytes
}

func totalOf(pairs []*kvrpcpb.KvPair) Total {
	size := xslices.Sum(pairs, func(p *kvrpcpb.KvPair) int { return len(p.GetKey()) + len(p.GetValue()) })
	return Total{Pairs: int64(len(pairs)), Bytes: int64(size)}
}

// clearRange deletes all keys in the backup's range.
func (j *Job) clearRange(ctx context.Context, m Manifest) error {
	j.beginPhase(PhaseDelete, Total{})
	for part := j.Client.Part(m.From, m.To); ; part = j.Client.Part(part.To, m.To) {
		err := j.writeOnce(ctx, part, false /* fills */, func(bool) error { return part.Delete() })
		if err != nil || bytes.Equal(part.To, m.To) {
			return err
		}
	}
}

// errUnsettled indicates that a restore can neither repeat a write nor count it as done.
var errUnsettled = errors.New("a write had no response, and repeating it might undo another client's change; " +
	"stop all other clients, and repeat the restore")

// writeOnce lets write change a part exactly once. The part then has keys if fills is set, and
// otherwise none.
//
// A second effect could undo what another client has done since the first. After a write without a
// response, a fence therefore keeps it from taking effect later, and the write is repeated only if the
// region has applied no write at all.
func (j *Job) writeOnce(ctx context.Context, part *kvclient.Part, fills bool, write func(isEmpty bool) error) error {
	return j.retry(ctx, part.From, part.To, func() error {
		isEmpty, err := part.Mark()
		if err == nil && (fills || !isEmpty) {
			err = write(isEmpty)
		}
		if !errors.Is(err, kvclient.ErrOutcomeUnknown) {
			return err
		}
		var unwritten bool
		var found []*kvrpcpb.KvPair
		checkErr := j.retry(ctx, part.From, part.To, func() (err error) {
			if unwritten, err = part.Fence(); err == nil && !unwritten {
				found, _, err = j.Client.Scan(part.From, part.To, 1)
			}
			return err
		})
		switch {
		case checkErr == nil && unwritten:
			return err
		case checkErr == nil && (len(found) > 0) == fills:
			return nil
		}
		return fmt.Errorf("%w (%w)", errUnsettled, cmp.Or(checkErr, err))
	})
}
