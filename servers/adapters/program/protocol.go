package program

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/workloads"
)

// request is an operation, as the program reads it.
type request struct {
	// ID counts the requests to one process from 1. The response must repeat it.
	ID int `json:"id"`
	// Kind is one of kinds.
	Kind string `json:"kind"`
	// Key names the key, queue, stream, lock or call.
	Key checker.Text `json:"key"`
	// Value is the value that the operation writes.
	Value *checker.Text `json:"value,omitempty"`
	// Expect is the value that a cas expects, or nil if it expects an absent key.
	Expect *checker.Text `json:"expect,omitempty"`
	// Receipt identifies the delivery of a message. A response to take sets it.
	Receipt string `json:"receipt,omitempty"`
	// After is the offset or revision after which a read or a watch continues.
	After *int64 `json:"after,omitempty"`
	// End is the exclusive end of a scan that starts at Key. An empty end is no bound.
	End *checker.Text `json:"end,omitempty"`
	// Reverse makes a scan return the last pairs of its range, in descending order.
	Reverse bool `json:"reverse,omitempty"`
	// Limit is the maximum number of records or pairs to return.
	Limit int `json:"limit,omitempty"`
	// Commands holds the commands of a pipeline, or of concurrent calls.
	Commands []workloads.Command `json:"commands,omitempty"`
	// TTLMS is the lease of a lock or a leadership, or the redelivery timeout of a message, in milliseconds.
	TTLMS int64 `json:"ttl_ms,omitempty"`
	// Resign ends the campaign for a leadership.
	Resign bool `json:"resign,omitempty"`
	// Keys lists the keys that a transaction reads.
	Keys []string `json:"keys,omitempty"`
	// Writes holds the values that a transaction writes, by key.
	Writes map[string]checker.Text `json:"writes,omitzero"`
	// Args holds the arguments of a call.
	Args []string `json:"args,omitzero"`
	// Probe is set if the operation tests whether the client's own node is ready. The program
	// should then not resort to another node if it cannot connect to its own.
	Probe bool `json:"probe,omitempty"`
	// TimeoutMS is the time until the operation's deadline in milliseconds, and at least 1.
	TimeoutMS int64 `json:"timeout_ms"`
}

// response is the outcome of an operation. It may repeat the fields of the request. A missing field
// is nil, so that it is never mistaken for a result.
type response struct {
	request
	// Outcome is "ok", "failed" if the operation had no effect, or "unknown".
	Outcome string `json:"outcome"`
	// Found reports whether the key existed, or whether there was a message.
	Found *bool `json:"found"`
	// Read is the value that was observed. It is required if Found is true.
	Read *checker.Text `json:"read"`
	// Swapped reports whether a cas wrote its value.
	Swapped *bool `json:"swapped"`
	// Confirmed is set if the server has confirmed an acknowledgment.
	Confirmed bool `json:"confirmed"`
	// Count is the backlog of a queue.
	Count *int `json:"count"`
	// Offset is the offset of an appended record, or the revision of a change.
	Offset int64 `json:"offset"`
	// Records holds the result of a read or a watch.
	Records []record `json:"records"`
	// Pairs holds the result of a scan.
	Pairs []pair `json:"pairs"`
	// Results holds a response for each of Commands, of which only the outcome, Err and Values count.
	Results []response `json:"results"`
	// Compacted is set if a watch has failed because the server has discarded its next change.
	Compacted bool `json:"compacted"`
	// Fence is the fencing token of a lock, or 0.
	Fence int64 `json:"fence"`
	// Period is the number of the current period of leadership, or 0 if the client does not lead.
	Period *int64 `json:"period"`
	// Values holds the values of Keys, with nil for an absent key.
	Values []*checker.Text `json:"values"`
	// Result is the optional result of a call, which may be any JSON value.
	Result json.RawMessage `json:"result"`
	// Redirected is set if a node other than the client's own has responded.
	Redirected bool `json:"redirected"`
	// Receiver is the address of that node, or "" if the program does not report it.
	Receiver string `json:"receiver"`
	// Asked is the address that the program tries first, or "" if it does not report one.
	Asked string `json:"asked"`
	// Err describes an outcome other than "ok".
	Err string `json:"err"`
}

// record is a record of a stream, or a change of a watched key.
type record struct {
	// Offset is the offset or the revision.
	Offset int64 `json:"offset"`
	// Value is the value that was written.
	Value checker.Text `json:"value"`
}

// pair is a key that a scan has found, with its value.
type pair struct {
	Key   checker.Text `json:"key"`
	Value checker.Text `json:"value"`
}

// parse decodes and validates the response to a request.
func parse(line []byte, to request) (r response, err error) {
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	const malformed = "want one JSON object per line, and logs on stderr: %w"
	if err := dec.Decode(&r); err != nil {
		return r, fmt.Errorf(malformed, err)
	}
	if !json.Valid(line) {
		return r, fmt.Errorf(malformed, errors.New("trailing data"))
	}
	if r.ID != to.ID {
		return r, fmt.Errorf(`want "id":%d`, to.ID)
	}
	return r, r.checkResult(to)
}

// checkResult returns an error unless the response has an outcome and, after a success, the result of
// its operation.
func (r response) checkResult(to request) error {
	is := func(kinds ...string) bool { return slices.Contains(kinds, to.Kind) }
	found := r.Found != nil && *r.Found
	mayHaveEffect := func(result response) bool { return result.Outcome != "failed" }
	switch {
	case r.Outcome == "failed" && slices.ContainsFunc(r.Results, mayHaveEffect):
		return errors.New(`a result that has not failed contradicts the outcome "failed"`)
	case r.Outcome == "failed" || r.Outcome == "unknown": // needs no other field
		return nil
	case r.Outcome != "ok":
		return errors.New(`"outcome" must be "ok", "failed" or "unknown"`)
	case r.Err != "":
		return errors.New(`"err" contradicts the outcome "ok"`)
	case is("get", "take") && r.Found == nil:
		return errors.New(`missing "found"`)
	case is("cas") && r.Swapped == nil:
		return errors.New(`missing "swapped"`)
	case found && r.Read == nil:
		return errors.New(`missing "read"`)
	case !found && r.Read != nil && *r.Read != "":
		return errors.New(`"read" requires "found":true`)
	case is("take") && found && r.Receipt == "":
		return errors.New(`missing "receipt"`)
	case is("lead") && !to.Resign && r.Period == nil:
		return errors.New(`missing "period"`)
	case is("backlog") && r.Count == nil:
		return errors.New(`missing "count"`)
	case is("append", "change") && r.Offset < 1:
		return errors.New(`want an "offset" of 1 or more`)
	case is("read", "watch") && r.Records == nil:
		return errors.New(`missing "records"`)
	case is("scan") && r.Pairs == nil:
		return errors.New(`missing "pairs"`)
	case len(to.Keys) > 0 && len(r.Values) != len(to.Keys):
		return errors.New(`want one of "values" for each key`)
	case len(r.Results) != len(to.Commands):
		return errors.New(`want one of "results" for each command`)
	}
	for i, command := range to.Commands {
		var reads request
		if command.Suffix == "" {
			reads.Keys = command.Keys
		}
		if err := r.Results[i].checkResult(reads); err != nil {
			return fmt.Errorf("result %d: %w", i+1, err)
		}
	}
	return nil
}

// outcome returns the error that the response stands for, or nil after a success.
func (r response) outcome() error {
	err := errors.New(cmp.Or(r.Err, r.Outcome))
	switch {
	case r.Outcome == "ok":
		return nil
	case r.Compacted:
		return workloads.ErrCompacted
	case r.Outcome == "failed":
		return workloads.NoEffect(err)
	}
	return err
}

// values converts Values.
func (r response) values() []workloads.Value {
	values := make([]workloads.Value, len(r.Values))
	for i, value := range r.Values {
		if value != nil {
			values[i] = workloads.Some(string(*value))
		}
	}
	return values
}

// seen returns the value that the operation observed, or nil if the response has none.
func (r response) seen() *workloads.Value {
	if r.Found == nil {
		return nil
	}
	v := &workloads.Value{Found: *r.Found}
	if r.Read != nil {
		v.Value = string(*r.Read)
	}
	return v
}
