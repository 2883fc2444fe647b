package formats

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// clientName identifies a client. Clients in different files are distinct even if they have the
// same name.
type clientName struct {
	// file is the index of the file among those of the history.
	file int32
	// name is the text of the process field.
	name string
}

// client is a sequential process.
type client struct {
	clientName
	// number is the client's number in the history; see numberClients.
	number int
	// open holds the operations that have not completed. There are several if the client abandoned
	// an operation without recording a completion.
	open []*call
	// latest is the operation that was invoked last.
	latest *call
	// last is the position of the most recent event.
	last eventPos
}

// addProcesses is the remedy for events that cannot be checked without their processes.
const addProcesses = "add a :process to each event"

// processOf returns the process of an event. Either all events have one or none has, and the latter only
// if no unknown field could be the process.
func (r *reader) processOf(w *row) (*value, error) {
	process := w.values[fieldClient]
	mayBeProcess := func(x extraField) bool { return x.meaning == fieldUnknown && x.isName() }
	switch {
	case process != nil && r.lacksClients:
		return nil, notUnderstood("this event has a :process, but the earlier ones have none: %s", addProcesses)
	case process != nil:
		return process, nil
	case r.lacksClients:
	case len(r.clients) > 0 || slices.ContainsFunc(w.extra, mayBeProcess):
		return nil, r.missingFieldError(w, fieldClient, (*value).isName, "missing :process")
	}
	r.lacksClients = true
	return anonymousClient, nil
}

// clientOf returns the client that performed an operation. If the line does not belong to a client,
// or if -ops declares the operation irrelevant, clientOf counts the line as unchecked and returns
// nil.
func (r *reader) clientOf(process *value, typ string, op *word, line int) *client {
	name := process.text
	c := r.clientsByName[clientName{file: r.file, name: name}]
	// A process without a number whose first line is :info only reports events. Process -1 is
	// reserved in jepsen.history.
	onlyReports := typ == typeInfo && !process.isNumber()
	notClient := name == "-1" || name == "" || onlyReports
	switch {
	case op.f == ignored:
		r.skip(line, Unchecked{Text: "lines of ignored operations", Reason: "ignored as specified by -ops"})
		return nil
	case c != nil:
	case notClient:
		u := Unchecked{Text: "lines of process " + process.String(), Reason: "not client operations"}
		if op.kind != "" {
			u.Reason = "they look like operations but have no client ID"
			u.CouldHide = true
			u.CouldExplain = true
		}
		r.skip(line, u)
	default:
		c = &client{clientName: clientName{file: r.file, name: strings.Clone(name)}}
		r.clientsByName[c.clientName] = c
		r.clients = append(r.clients, c)
	}
	return c
}

// renamedMax is the maximum number of renamed clients that a warning lists.
const renamedMax = 20

// numberClients gives each client its number in the history. A client gets an unused number if it
// has a name instead of a number, or if a client in an earlier file has the same number.
//
// The warning lists the new numbers, so that a reader can find the clients of a violation in the
// file.
func (r *reader) numberClients() {
	var unnumbered []*client
	taken := map[int]bool{}
	free := 0
	for _, c := range r.clients {
		n, err := strconv.Atoi(strings.TrimPrefix(c.name, "c"))
		// A number that is too large, such as a thread ID, leaves no room for the unused numbers.
		inRange := err == nil && n >= 0 && n <= processMax-len(r.clients)
		if !inRange || taken[n] {
			unnumbered = append(unnumbered, c)
			continue
		}
		c.number = n
		taken[n] = true
		free = max(free, n+1)
	}

	var names []string
	for i, c := range unnumbered {
		c.number = free + i
		names = append(names, fmt.Sprintf("c%d is %s%s", c.number, c.name, r.ofFile(c.file)))
	}

	if more := len(names) - renamedMax; more > 0 {
		names = slices.Replace(names, renamedMax, len(names), fmt.Sprintf("and %d more", more))
	}
	if names != nil {
		r.warn("clients: " + strings.Join(names, ", "))
	}
}
