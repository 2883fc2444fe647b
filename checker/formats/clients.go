package formats

import (
	"fmt"
	"strconv"
	"strings"
)

// clients holds the clients of all files, in order of first appearance.
type clients struct {
	indexes map[client]int32
	all     []client
}

// client identifies a sequential process. Clients in different files are distinct even if they have
// the same name.
type client struct {
	file int32
	name string
}

// resolveClient returns the index of the client that performed an operation named f. If the line
// does not belong to a client, or if -ops declares the operation irrelevant, resolveClient counts
// the line as unchecked and returns false.
func (r *reader) resolveClient(process *value, typ, f string, line int) (index int32, checked bool) {
	c := client{r.file, process.text}
	index, known := r.clients.indexes[c]
	_, isNumber := process.number()
	switch {
	case f == ignored:
		r.skip(line, Unchecked{What: "lines of ignored operations", Reason: "ignored as specified by -ops"})
	case known:
		return index, true
	case c.name == "nemesis" || !isNumber && typ == typeInfo || c.name == "-1" || c.name == "": // -1 is jepsen.history's nemesis
		matters := opKindsByName[f] != "" && c.name != "nemesis"
		reason := map[bool]string{false: "not client operations", true: "they look like operations but have no client ID"}[matters]
		r.skip(line, Unchecked{What: "lines of process " + process.String(), Reason: reason, CouldHide: matters, CouldExplain: matters})
	default:
		c.name = strings.Clone(c.name)
		r.clients.indexes[c], r.clients.all = int32(len(r.clients.all)), append(r.clients.all, c)
		return r.clients.indexes[c], true
	}
	return 0, false
}

// assignNumbers returns the number of each client in the history. Clients that are already numbered
// keep their numbers. A client gets an unused number if it has a name instead of a number, or if a
// client in an earlier file has the same number. The result renamed describes these new
// assignments.
func (cs *clients) assignNumbers(files []string) (numbers []int, renamed string) {
	const most = 20 // maximum number of assignments listed
	var names []string
	taken, free := map[int]bool{none: true}, 0
	for _, c := range cs.all {
		n, err := strconv.Atoi(strings.TrimPrefix(c.name, "c"))
		if err != nil || taken[n] || n < 0 || n > processMax-len(cs.all) {
			// for example, an operating system's thread ID
			n = none
		}
		numbers, taken[n], free = append(numbers, n), true, max(free, n+1)
	}
	for i, c := range cs.all {
		if numbers[i] == none {
			if len(files) > 1 {
				c.name += " of " + files[c.file]
			}
			numbers[i], names = free, append(names, fmt.Sprintf("c%d is %s", free, c.name))
			free++
		}
	}
	if more := len(names) - most; more > 0 {
		names = append(names[:most], fmt.Sprintf("and %d more", more))
	}
	if names != nil {
		renamed = "clients: " + strings.Join(names, ", ")
	}
	return numbers, renamed
}
