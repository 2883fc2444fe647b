// Package zstd is a stub that replaces github.com/DataDog/zstd, whose 58,000 lines of C take a
// large part of a first build. Pebble calls it only if Zstandard is configured, and the engine
// uses Snappy on real disks, and no compression on simulated ones.
package zstd

// Ctx is the compression context that Pebble expects.
type Ctx struct{}

// NewCtx panics with an explanation. Pebble calls it before any other function of this package.
func NewCtx() Ctx {
	panic("Pebble is built without Zstandard: remove the replacement of DataDog/zstd from go.work")
}

// CompressBound is never called.
func CompressBound(int) int { return 0 }

// CompressLevel is never called.
func (Ctx) CompressLevel(_, _ []byte, _ int) ([]byte, error) { return nil, nil }

// DecompressInto is never called.
func (Ctx) DecompressInto(_, _ []byte) (int, error) { return 0, nil }
