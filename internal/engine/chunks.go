package engine

import "sync" //tidy:sync parallel tests share the pool, whose old content is never read

const (
	// chunkBytes is the size of a full chunk.
	chunkBytes = 32 << 10
	// smallFileBytes is the size up to which a file takes less memory than a full chunk.
	smallFileBytes = 4 << 10
)

// chunkPool holds the chunks of deleted files. Compactions replace files so often that new memory
// for them would be a large part of what a run allocates.
var chunkPool = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// chunks is the content of a file in memory. All chunks but the last are full, so a growing file
// never copies its existing content. The zero value is an empty file.
type chunks [][]byte

// size returns the length of the file in bytes.
func (c chunks) size() int {
	if len(c) == 0 {
		return 0
	}
	return (len(c)-1)*chunkBytes + len(c[len(c)-1])
}

// readAt copies the content at off into p, and returns the number of bytes copied.
func (c chunks) readAt(p []byte, off int) (n int) {
	end := min(off+len(p), c.size())
	for off+n < end {
		at := off + n
		n += copy(p[n:], c[at/chunkBytes][at%chunkBytes:])
	}
	return n
}

// read returns a copy of at most n bytes at off.
func (c chunks) read(off, n int) []byte {
	p := make([]byte, n)
	copied := c.readAt(p, off)
	return p[:copied]
}

// writeAt writes p at off. A gap between the end of the file and off is filled with zeros.
func (c *chunks) writeAt(p []byte, off int) {
	if gap := off - c.size(); gap > 0 {
		c.writeAt(make([]byte, gap), c.size())
	}
	for len(p) > 0 {
		i := off / chunkBytes
		at := off % chunkBytes
		if i == len(*c) {
			*c = append(*c, nil)
		}
		n := min(len(p), chunkBytes-at)
		chunk := (*c)[i]
		if cap(chunk) < chunkBytes && off+n > smallFileBytes {
			chunk = append(chunkPool.Get().(*[chunkBytes]byte)[:0], chunk...)
		}
		// Overwrite what the chunk already has, and append the rest.
		overwritten := copy(chunk[at:], p[:n])
		(*c)[i] = append(chunk, p[overwritten:n]...)
		p = p[n:]
		off += n
	}
}

// truncate shortens the file to n bytes, which must not exceed its size.
func (c *chunks) truncate(n int) {
	*c = (*c)[:(n+chunkBytes-1)/chunkBytes]
	if n%chunkBytes > 0 {
		(*c)[n/chunkBytes] = (*c)[n/chunkBytes][:n%chunkBytes]
	}
}

// release empties the file, and lets other files reuse its memory.
func (c *chunks) release() {
	for _, chunk := range *c {
		if cap(chunk) == chunkBytes {
			chunkPool.Put((*[chunkBytes]byte)(chunk[:chunkBytes]))
		}
	}
	*c = nil
}
