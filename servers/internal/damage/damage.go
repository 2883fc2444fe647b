package damage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"regexp"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/serverlog"
)

// Patterns returns the patterns of the files that may suffer a fault.
func Patterns(t servers.Tolerances, f target.DataFault) []string {
	if f == target.FlipBit {
		return t.Corruption
	}
	return t.Truncation
}

// matchesAny reports whether a pattern selects the file with the given relative path, as described
// for Tolerances. For example, "wal", "*.dat" and "db/wal/*" all select db/wal/1.dat.
func matchesAny(patterns []string, name string) bool {
	if name == "." {
		return false
	}
	if matchesAny(patterns, path.Dir(name)) {
		return true
	}
	return slices.ContainsFunc(patterns, func(p string) bool {
		whole, _ := path.Match(p, name) // an invalid pattern matches nothing
		base, _ := path.Match(p, path.Base(name))
		return whole || base
	})
}

// numberPattern matches the parts of a path in which files of the same kind differ.
var numberPattern = regexp.MustCompile(`[0-9a-f]+`)

// eligibleFiles returns the files in dir that may suffer a fault, in random order. In half of the
// orders, each kind of file is equally likely to come first, however many files it has and however
// large they are. The others favor large files instead, because dozens of kinds of metadata would
// hide the data.
func eligibleFiles(t servers.Tolerances, dir string, f target.DataFault, rng *rand.Rand) (names []string, err error) {
	logs := serverlog.Files(dir, serverlog.TailBytes)
	bySize := rng.IntN(bySizeOdds) == 0
	// Files are sorted by a random rank. Its integer part belongs to the kind, and its fraction to
	// the file.
	kinds := map[string]float64{}
	rank := map[string]float64{}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		selected := matchesAny(Patterns(t, f), name) && !matchesAny(t.Except, name)
		if !selected || logs[name] != nil {
			return nil
		}

		kind := numberPattern.ReplaceAllString(name, "")
		kinds[kind] = cmp.Or(kinds[kind], float64(rng.Uint32()))
		names = append(names, name)
		rank[name] = kinds[kind] + rng.Float64()
		info, err := e.Info()
		if err != nil {
			return err
		}
		if bySize {
			// The chance to have the lowest rank is then proportional to the size.
			rank[name] = rng.ExpFloat64() / float64(info.Size()+1)
		}
		return nil
	})
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	return names, err
}

const (
	// One in bySizeOdds faults selects its file by size rather than by kind.
	bySizeOdds = 2
	// A fault flips fewer than 2^flipsBits bits.
	flipsBits = 7
	// damagedBytesMax is the length of the part of a file, from its start, that may be damaged.
	damagedBytesMax = 128 << 20
	// diskBlock is the size of a block that is overwritten with zeros.
	diskBlock = 4096
	// One in nearEndOdds positions is near the end of the file, where damage resembles a torn
	// write.
	nearEndOdds = 2
	// The distance of such a position from the end is halved fewer than nearEndShifts times.
	nearEndShifts = 12
	// readChunkBytes is the size of each read of readData.
	readChunkBytes = 64 << 10
)

// readData returns the start of a file, without trailing zeros, which may be preallocated space.
func readData(name string) (data []byte, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	chunk := make([]byte, readChunkBytes)
	for offset := 0; offset < damagedBytesMax; {
		n, err := f.Read(chunk)
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		zeros := bytes.Count(chunk[:n], []byte{0})
		if zeros < n {
			// Zeros are added only once data follows them.
			data = append(data, make([]byte, offset-len(data))...)
			data = append(data, bytes.TrimRight(chunk[:n], "\x00")...)
		}
		offset += n
	}
	return data, nil
}

// writeAt overwrites a part of a file, which it creates if necessary.
func writeAt(name string, data []byte, offset int) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, int64(offset))
	return errors.Join(err, f.Close())
}

// chooseFile returns the relative path and the data of a random file in dir that may suffer a
// fault. data is empty if no such file has any.
func chooseFile(t servers.Tolerances, dir string, f target.DataFault, rng *rand.Rand) (string, []byte, error) {
	names, err := eligibleFiles(t, dir, f, rng)
	if err != nil {
		return "", nil, err
	}
	for _, name := range names {
		data, err := readData(path.Join(dir, name))
		if err != nil || len(data) > 0 {
			return name, data, err
		}
	}
	return "", nil, nil
}

// File damages the data of one eligible file in dir. It returns a description, which is "" if
// no such file has data, the file's name, and a function that undoes the damage. Unless the server
// refuses to start, that function leaves a file that the server has shortened or removed.
//
// choice seeds the selection of the file and of the position. The server must not be running.
func File(
	t servers.Tolerances, dir string, f target.DataFault, choice uint64,
) (description, name string, undo func(refuses bool) error, err error) {
	rng := rand.New(rand.NewPCG(choice, 0))
	name, data, err := chooseFile(t, dir, f, rng)
	if err != nil || len(data) == 0 {
		return "", "", nil, err
	}
	file := path.Join(dir, name)
	from := xrand.Between(rng, 0, len(data)-1)
	if rng.IntN(nearEndOdds) == 0 {
		distance := from >> rng.IntN(nearEndShifts)
		from = len(data) - 1 - distance
	}

	// damaged is the content after the fault. Unless it is truncated, it differs from data only in
	// [from, to).
	damaged := slices.Clone(data)
	to := from + 1
	switch f {
	case target.FlipBit:
		// A single flip would mostly hit a record that has since been overwritten.
		flips := 1 << xrand.Between(rng, 0, flipsBits-1)
		at := from
		for range flips {
			mask := byte(1) << rng.IntN(8)
			damaged[at] = data[at] ^ mask
			to = max(to, at+1)
			at = from + rng.IntN(len(data)-from)
		}
		description = "flipped up to " + phrase.Plural(flips, "bit")
		err = writeAt(file, damaged[from:to], from)
	case target.ZeroBlock:
		from -= from % diskBlock
		to = min(from+diskBlock, len(data))
		clear(damaged[from:to])
		description = "zeroed a block"
		err = writeAt(file, damaged[from:to], from)
	default:
		damaged = damaged[:from]
		description = "truncated"
		err = os.Truncate(file, int64(from))
	}

	// The undo must not discard data that the server has written since.
	undo = func(refuses bool) error {
		now, _ := readData(file) // the server may have removed the file
		unchanged := bytes.Equal(now, bytes.TrimRight(damaged, "\x00"))
		shortened := bytes.HasPrefix(damaged, now)
		if unchanged || (refuses && shortened) {
			return writeAt(file, data, 0)
		}
		// The server has written to the file. Restore only the damaged range, if it is still there.
		if to <= min(len(now), len(damaged)) && bytes.Equal(now[from:to], damaged[from:to]) {
			return writeAt(file, data[from:to], from)
		}
		return nil
	}
	return fmt.Sprintf("%s at byte %d of %d in %s", description, from, len(data), name), name, undo, err
}
