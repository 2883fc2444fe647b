package engine

import (
	"maps"
	"slices"
)

// Files yields the name and a copy of the content of each file, as a read would return it, in the order of
// the names. The disk may be open or closed, and does not change.
func (d *SimDisk) Files(yield func(name string, content []byte) bool) {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(d.fs.names)) {
		data := d.fs.names[name].data
		if !yield(name, data.read(0, data.size())) {
			return
		}
	}
}
