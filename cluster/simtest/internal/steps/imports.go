package steps

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/system/kvclient"
	"ordeal/world"
)

var checkImport = state.NewCheck("import differs from its response",
	"A range has all pairs of an acknowledged import, and none of a refused one.")

const (
	// importsFrom and importsTo bound the keys of all imports. They precede those of other clients.
	importsFrom, importsTo = "0", "1"
	// importSplitsMax limits how often the step gives those keys their own region, which merges may undo.
	importSplitsMax = 3
	importPauseMax  = 200 * time.Millisecond
	importPairsMax  = 12
	importValueMax  = 400
)

// startImports starts a client that ingests pairs as a restore does, checks the outcome, and deletes them.
func startImports(sc state.Script, step *harness.StepRun) {
	sc.Handle.Go(cluster.ProbeNode, "imports", func(p world.Proc) {
		client := sc.Cluster.Client(state.SeededProc{Proc: p, Rng: step.Rand(0)})
		splits := 0
		for number := 1; !sc.Handle.FaultsEnded() && !sc.HasViolation(); number++ {
			rng := step.Rand(number)
			p.Sleep(time.Duration(rng.Int64N(int64(importPauseMax))))
			all := client.Part([]byte(importsFrom), []byte(importsTo))
			if !step.Performs(number) || !all.CanIngest() {
				continue
			}
			if _, err := all.Mark(); err == nil && !all.IsIsolated() && splits < importSplitsMax {
				splits++
				step.Record(state.NewAction("split/single", number, phrase.Format("gives the keys of imports a region")))
				_ = all.Isolate() // an import may succeed without it
			}
			importOnce(sc, step, client, number, rng)
		}
	})
}

// importOnce performs the action with a number, on keys that no other action uses.
func importOnce(sc state.Script, step *harness.StepRun, client *kvclient.Client, number int, rng *rand.Rand) {
	from, to := fmt.Appendf(nil, "%s%04d/", importsFrom, number), fmt.Appendf(nil, "%s%04d0", importsFrom, number)
	part := client.Part(from, to)
	if _, err := part.Mark(); err != nil || !bytes.Equal(part.To, to) {
		return
	}
	var pairs []*kvrpcpb.KvPair
	var want uint64
	for i := range 1 + rng.IntN(importPairsMax) {
		key, value := fmt.Appendf(nil, "%s%02d", from, i), bytes.Repeat([]byte{'i'}, rng.IntN(importValueMax))
		pairs = append(pairs, &kvrpcpb.KvPair{Key: key, Value: value})
		want += region.PairChecksum(key, value)
	}
	step.Record(state.NewAction(state.NoVariant, number,
		phrase.Format("ingests %s from %q", phrase.Plural(len(pairs), "key"), phrase.Key(from))))
	err := part.Ingest(pairs)
	outcome := "acknowledged"
	if errors.Is(err, kvclient.ErrNotExecuted) {
		want, outcome, err = 0, "refused", nil
	}
	if got, sumErr := client.Checksum(from, to, func() error { return nil }); err == nil && sumErr == nil {
		sc.CountChecks(checkImport, 1)
		if got != want {
			sc.Violate(checkImport, "the import from %q was %s, but its range has the checksum %x, want %x",
				phrase.Key(from), outcome, got, want)
		}
	}
	_, _, _ = client.DeleteRange([]byte(importsFrom), to) // the next deletion covers these keys too
}
