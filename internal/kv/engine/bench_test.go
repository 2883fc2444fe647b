package engine

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
)

func openSim(t testing.TB) (SimDisk, *Engine) {
	t.Helper()
	d := NewSimDisk()
	e, err := d.Open()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d, e
}

func benchKey(buf []byte, i int) []byte {
	return binary.BigEndian.AppendUint64(append(buf[:0], spaceData), uint64(i))
}

// BenchmarkCommit writes one small pair per commit, including the cost of flushes and compactions.
func BenchmarkCommit(b *testing.B) {
	_, e := openSim(b)
	batch, key, value := e.NewBatch(), make([]byte, 0, 16), make([]byte, 64)
	b.ReportAllocs()
	for i := range b.N {
		key = benchKey(key, i*7919%10_000)
		batch.Put(key, value)
		e.Commit(batch)
	}
}

// BenchmarkCommitRaftBatch simulates the writes of one iteration of a store's loop: entries, hard
// states, apply state and data.
func BenchmarkCommitRaftBatch(b *testing.B) {
	_, e := openSim(b)
	batch, key, value := e.NewBatch(), make([]byte, 0, 16), make([]byte, 100)
	b.ReportAllocs()
	for i := range b.N {
		for r := uint64(1); r <= 4; r++ {
			batch.Put(RaftLogKey(r, uint64(i)), value)
			batch.Put(HardStateKey(r), value[:20])
			batch.Put(ApplyStateKey(r), value[:30])
			key = benchKey(key, i*7919%1000)
			batch.Put(key, value[:64])
			if i%64 == 63 {
				lo, hi := RaftLogRange(r, uint64(i-63), uint64(i))
				batch.DeleteRange(lo, hi)
			}
		}
		e.Commit(batch)
	}
}

// BenchmarkBusyDisk simulates a heavily loaded store on a real disk: batches of 200 writes to
// 100,000 random keys in 48 regions. It runs long enough to include flushes and compactions.
func BenchmarkBusyDisk(b *testing.B) {
	const writes, keys, regions = 200, 100_000, 48
	d := NewDirDisk(b.TempDir())
	e, err := d.Open()
	require.NoError(b, err)
	r := rand.New(rand.NewPCG(1, 1))
	batch, key, value := e.NewBatch(), make([]byte, 0, 16), make([]byte, 128)
	var last [regions]uint64
	commitAndSync := func() {
		for range writes {
			k := r.IntN(keys)
			region := uint64(k * regions / keys)
			last[region]++
			batch.Put(RaftLogKey(region, last[region]), value)
			key = benchKey(key, k)
			batch.Put(key, value)
		}
		for region := range uint64(regions) {
			batch.Put(HardStateKey(region), value[:20])
			batch.Put(ApplyStateKey(region), value[:30])
			if last[region]%64 == 0 && last[region] > 128 {
				lo, hi := RaftLogRange(region, 0, last[region]-128)
				batch.DeleteRange(lo, hi)
			}
		}
		e.Commit(batch)
		require.NoError(b, d.Sync())
	}
	for range 2000 {
		commitAndSync()
	}
	begin := cpuTime(b)
	for b.Loop() {
		commitAndSync()
	}
	b.ReportMetric(float64(cpuTime(b)-begin)/float64(b.N*writes), "cpu-ns/write")
	require.NoError(b, d.Close())
}

// BenchmarkLoad loads random keys with values that cannot be compressed, as a store would. It
// reports the bytes that Pebble writes per byte loaded, and the cost of a scan of the result. An
// iteration is one MiB, so run it with, for example, -benchtime=1500x.
func BenchmarkLoad(b *testing.B) {
	for _, valueBytes := range []int{100, 256, 1 << 10, 16 << 10} {
		b.Run(fmt.Sprint(valueBytes), func(b *testing.B) {
			d := NewDirDisk(b.TempDir())
			e, err := d.Open()
			require.NoError(b, err)
			e.UseVersion(version.Current)
			random := rand.NewChaCha8([32]byte{})
			batch, key, entry := e.NewBatch(), make([]byte, 0, 16), make([]byte, 1<<20)
			begin := cpuTime(b)
			for index := uint64(1); b.Loop(); index++ {
				batch.BeginEntry(1, index-1)
				for value := range slices.Chunk(entry, valueBytes) {
					key = benchKey(key, int(random.Uint64()))
					batch.Put(key, value)
				}
				_, _ = random.Read(entry) // never fails
				batch.Put(RaftLogKey(1, index), entry)
				batch.Delete(RaftLogKey(1, index-1))
				e.Commit(batch)
				require.NoError(b, d.Sync())
			}
			for d.db.(*pebble.DB).Metrics().Compact.NumInProgress > 0 {
				time.Sleep(rewritePoll)
			}
			loaded := cpuTime(b)
			e.Scan(nil, nil, func(_, _ []byte) bool { return true })

			total := d.db.(*pebble.DB).Metrics().Total()
			flushed := total.TableBytesFlushed - total.TableBytesIn + total.BlobBytesFlushed
			written := flushed + total.TableBytesCompacted + total.BlobBytesCompacted
			b.ReportMetric(float64(written)/float64(b.N*len(entry)), "written/loaded")
			b.ReportMetric(float64(loaded-begin)/float64(b.N), "load-cpu-ns/MiB")
			b.ReportMetric(float64(cpuTime(b)-loaded)/float64(b.N), "scan-cpu-ns/MiB")
			require.NoError(b, d.Close())
		})
	}
}

// cpuTime returns the CPU time that this process has used.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func fill(e *Engine, n int) {
	batch, key, value := e.NewBatch(), make([]byte, 0, 16), make([]byte, 64)
	for i := range n {
		key = benchKey(key, i)
		batch.Put(key, value)
		e.Commit(batch)
	}
}

func BenchmarkGet(b *testing.B) {
	for _, n := range []int{500, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			_, e := openSim(b)
			fill(e, n)
			key := make([]byte, 0, 16)
			b.ReportAllocs()
			for i := range b.N {
				key = benchKey(key, i*7919%n)
				if _, ok := e.Get(key); !ok {
					b.Fatal(i)
				}
			}
		})
	}
}

func BenchmarkScan100(b *testing.B) {
	_, e := openSim(b)
	fill(e, 10_000)
	key := make([]byte, 0, 16)
	b.ReportAllocs()
	for i := range b.N {
		n := 0
		key = benchKey(key, i*7919%9_000)
		e.Scan(key, nil, func(_, _ []byte) bool {
			n++
			return n < 100
		})
		if n != 100 {
			b.Fatal(n)
		}
	}
}

func BenchmarkOpenFresh(b *testing.B) {
	b.ReportAllocs()
	for range b.N {
		d := NewSimDisk()
		if _, err := d.Open(); err != nil {
			b.Fatal(err)
		}
		if err := d.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCrashReopen measures recovery after a crash that loses half of the log and leaves a torn
// record.
func BenchmarkCrashReopen(b *testing.B) {
	for _, n := range []int{10, 500, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			d, e := openSim(b)
			fill(e, n)
			b.ReportAllocs()
			for range b.N {
				b.StopTimer()
				fill(e, min(n, 500))
				b.StartTimer()
				d.Crash(d.Position()-uint64(min(n, 500)/2), true)
				var err error
				if e, err = d.Open(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
