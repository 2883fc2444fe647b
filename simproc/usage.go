package simproc

import "encoding/binary"

// Usage counts the resources of a process.
type Usage struct {
	// Descriptors is the number of open files, sockets and pipes, without the standard streams.
	Descriptors int
	// Goroutines maps the name of a function to the number of the goroutines that it has started, and that
	// have not ended.
	Goroutines map[string]int
}

// RequestUsage makes the process pass its usage to Command.OnUsage in its next turn. It does nothing if
// no process is running.
func (n *Node) RequestUsage() { n.post(kindUsage) }

// noteUsage passes a response to Command.OnUsage. Its data is [8] descriptors, and then the creator of
// each goroutine, followed by a zero byte.
func (n *Node) noteUsage(data []byte) {
	if n.command.OnUsage == nil {
		return
	}
	u := Usage{Descriptors: int(binary.LittleEndian.Uint64(data)), Goroutines: map[string]int{}}
	for _, creator := range splitNames(string(data[8:])) {
		u.Goroutines[creator]++
	}
	n.command.OnUsage(u)
}
