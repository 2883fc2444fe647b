package workloads

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/groups"
)

// Command is one of several requests that a client has in flight at once.
type Command struct {
	// Keys lists the keys to read with one request, or the single key to append to. The read need
	// not be atomic.
	Keys []string `json:"keys"`
	// Suffix is appended as by Appender.AppendValue. It is "" for a read.
	Suffix string `json:"suffix,omitempty"`
}

// CommandResult is the outcome of a Command.
type CommandResult struct {
	// Values holds a value for each key of a successful read.
	Values []Value
	// Err has the same meaning as the error of a write in KV, but only for this command.
	Err error
}

// pipelineRun is the state that the clients of the pipeline workload share.
type pipelineRun struct {
	// precedes maps an element that a pipeline has appended to the previous append of that pipeline
	// to the same list, if both were acknowledged.
	precedes map[string]*checker.Op
	// reportedDisorder is set once a pipeline was reported for the order of its commands.
	reportedDisorder bool
}

// Pipelines is required by the pipeline workload.
type Pipelines interface {
	// Pipeline sends the commands without waiting for responses in between, and returns a result for
	// each. The successful commands on one key must take effect in their order. An error applies to
	// all commands, and may wrap ErrNoEffect only if none of them has an effect.
	Pipeline(ctx context.Context, commands []Command) ([]CommandResult, error)
}

// ConcurrentCalls is required by the concurrent workload.
type ConcurrentCalls interface {
	// Concurrently is like Pipelines.Pipeline, but makes a separate call of the client's library for
	// each command, all at the same time. They may take effect in any order.
	Concurrently(ctx context.Context, commands []Command) ([]CommandResult, error)
}

// pipelines sends pipelines of appends to lists and of reads of several lists. Each command has its
// own outcome. It must take effect at most once, and after the earlier commands on its key. A client
// library can break both rules when it repeats or redirects a part of a pipeline.
func pipelines(c *Ctx) { c.runCommandClient("/p", callPipeline) }

// concurrentCalls makes several calls at the same time on one instance of a client library: appends
// to lists, and reads of several lists. It reveals a library that confuses the responses, or that
// repeats one caller's write because another call has failed.
func concurrentCalls(c *Ctx) { c.runCommandClient("/q", callConcurrently) }

const (
	// commandsMax bounds the commands of one call.
	commandsMax = 6
	// commandGroupsMax bounds the groups of lists that one call uses. They may lie in different shards.
	commandGroupsMax = 2
	// commandAppendPct is the percentage of commands that are appends. The rest are reads.
	commandAppendPct = 55
)

func (c *Ctx) runCommandClient(dir string, kind CallKind) {
	c.spotCalls = spotCalls{dir: dir} // single calls at spots would not test the library
	h := c.newObjectSet(dir)
	h.members = func(key string) []string { return groups.Under(key).Keys() }
	c.loop(func() {
		if c.percent(objectRetiredPct) && len(c.Keys.retired) > 0 {
			c.getRetired()
			return
		}
		var chosen []groups.Group
		for range 1 + c.Rand.IntN(commandGroupsMax) {
			key, _ := h.useRandom()
			chosen = append(chosen, groups.Under(key))
		}
		c.sendCommands(kind, c.generateCommands(chosen))
	})
}

// generateCommands returns at least two commands, each on one of the groups. No command writes a group's
// companion, because a system may treat a read differently if one of its keys is absent.
func (c *Ctx) generateCommands(chosen []groups.Group) []Command {
	tag := c.unpaddedValue()
	commands := make([]Command, 2+c.Rand.IntN(commandsMax-1))
	for i := range commands {
		keys := xrand.Pick(c.Rand, chosen...).All()
		first := c.Rand.IntN(groups.Size)
		if c.percent(commandAppendPct) && !c.isReadOnly() {
			commands[i] = Command{Keys: keys[first : first+1], Suffix: fmt.Sprintf("%s%s.%d", objectSeparator, tag, i)}
		} else {
			commands[i] = Command{Keys: keys[first : first+1+c.Rand.IntN(len(keys)-first)]}
		}
	}
	return commands
}

// operation returns the operation that the command performs on each of its keys.
func (c Command) operation() checker.Op {
	if c.Suffix == "" {
		return checker.Op{Kind: checker.Get}
	}
	return checker.Op{Kind: checker.Append, Value: strings.TrimPrefix(c.Suffix, objectSeparator)}
}

// sendCommands makes a call of the kind callPipeline or callConcurrently, and records an operation
// for each key of each command.
func (c *Ctx) sendCommands(kind CallKind, commands []Command) {
	defer c.endCall(c.beginCall(Call{Kind: kind, Commands: commands}))
	ops := make([][]*checker.Op, len(commands))
	mode := reading
	for i, command := range commands {
		ops[i] = c.beginAll(command.Keys, command.operation())
		if command.Suffix != "" {
			mode = writing
		}
	}
	results, err := request(c, mode, func(ctx context.Context, kv KV) ([]CommandResult, error) {
		if kind == callPipeline {
			return kv.(Pipelines).Pipeline(ctx, commands)
		}
		return kv.(ConcurrentCalls).Concurrently(ctx, commands)
	})
	if err != nil {
		c.endAll(slices.Concat(ops...), err)
		return
	}

	for i, result := range results {
		if result.Err == nil && commands[i].Suffix == "" {
			for j, op := range ops[i] {
				c.recordRead(op, result.Values[j])
			}
		}
		c.endAll(ops[i], result.Err)
	}
	if kind == callPipeline {
		c.checkPipeline(slices.Concat(ops...))
	}
}

// checkPipeline checks the order of the successful operations of a pipeline, which the history lacks
// because they all have the same times. The order of two appends is left to later reads.
func (c *Ctx) checkPipeline(ops []*checker.Op) {
	for i, later := range ops {
		for _, earlier := range ops[:i] {
			if earlier.Key != later.Key || earlier.Outcome != checker.Ok || later.Outcome != checker.Ok {
				continue
			}
			switch {
			case earlier.Kind == checker.Append && later.Kind == checker.Append:
				c.Keys.pipeline.precedes[later.Value] = earlier
			case earlier.Kind == checker.Append && !slices.Contains(later.Items, earlier.Value):
				c.reportDisorder(earlier, later.Call(), later)
			case later.Kind == checker.Append && slices.Contains(earlier.Items, later.Value):
				c.reportDisorder(earlier, later.Call(), earlier)
			case earlier.Kind == later.Kind && len(later.Items) < len(earlier.Items):
				c.reportDisorder(earlier, later.Call(), later)
			}
		}
	}
}

// checkAppendOrder reports a read of a list in which two appends of a pipeline have changed places.
func (c *Ctx) checkAppendOrder(read *checker.Op) {
	if len(c.Keys.pipeline.precedes) == 0 {
		return
	}
	for i, element := range read.Items {
		// Only the first occurrence counts, because the history shows an append that was repeated.
		if earlier := c.Keys.pipeline.precedes[element]; earlier != nil && slices.Index(read.Items, earlier.Value) > i {
			c.reportDisorder(earlier, fmt.Sprintf("the append of %q", element), read)
		}
	}
}

// reportDisorder reports that the command described by later took effect before earlier, as read
// shows. At most one violation is reported for all clients.
func (c *Ctx) reportDisorder(earlier *checker.Op, later string, read *checker.Op) {
	if !c.Keys.pipeline.reportedDisorder {
		call := phrase.Mention(earlier.Call(), phrase.Key(earlier.Key).Objects())
		c.Fail(pipelineOrder, "the pipeline of client %d at %s had %s before %s, but client %d read %q at %s",
			earlier.Client, earlier.Invoke, call, later, read.Client, read.Items, c.Proc.Now())
	}
	c.Keys.pipeline.reportedDisorder = true
}
