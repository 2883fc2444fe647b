package redis

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"ordeal/servers/adapters/spec"
	"ordeal/workloads"
)

// commands holds the command templates for a server that has Redis's wire protocol but other
// commands. A template is split at white space, and then $KEY, $VALUE and $OLD are replaced. After
// an unexpected reply or any other error, the outcome of a sent write is unknown.
type commands struct {
	// Get is the command that reads `$KEY`. Its reply must be a string or nil. It is required if
	// any other command is given.
	//
	// Example: DM.GET d $KEY
	Get string `yaml:"get"`
	// Put is the command that writes `$VALUE` to `$KEY`. Its reply must be OK or an integer. It is
	// required if any other command is given.
	//
	// Example: DM.PUT d $KEY $VALUE
	Put string `yaml:"put"`
	// Delete is the command that deletes `$KEY`.
	//
	// Example: DM.DEL d $KEY
	Delete string `yaml:"delete"`
	// Swap is the command that writes `$VALUE` only if `$KEY` holds `$OLD`. Its reply must be OK or
	// 1 after a write, and nil or 0 otherwise.
	//
	// Example: CAS $KEY $OLD $VALUE
	Swap string `yaml:"swap"`
	// Create is the command that writes `$VALUE` only if `$KEY` is absent. It replies like `swap`.
	//
	// Example: SETNX $KEY $VALUE
	Create string `yaml:"create"`
	// Append is the command that appends `$VALUE` to the value of `$KEY`, or creates the key. It
	// replies like `put`. Declare it if you can, because it reveals a write that the server applies
	// twice.
	//
	// Example: APPEND $KEY $VALUE
	Append string `yaml:"append"`
	// Increment is the command that adds 1 to the decimal value of `$KEY`, or creates the key. It
	// replies like `put`.
	//
	// Example: INCR $KEY
	Increment string `yaml:"increment"`
	// Absent is the start of the error reply for a key that does not exist, if the server sends an
	// error instead of nil.
	//
	// Example: KEYNOTFOUND
	Absent string `yaml:"absent"`
}

// validate returns an error for each template that is missing or has the wrong variables.
func (c commands) validate() (err error) {
	// check adds an error unless the template uses exactly the variables want, which are sorted.
	check := func(name, template string, want ...string) {
		used, invalid := spec.RequestVariables(template, want...)
		slices.Sort(used)
		used = slices.Compact(used)
		omitted := template == "" && name != "get" && name != "put"
		if !omitted && (invalid != nil || !slices.Equal(used, want)) {
			err = errors.Join(err,
				fmt.Errorf("%s: want a command with $%s and no other variable", name, strings.Join(want, ", $")))
		}
	}
	check("get", c.Get, "KEY")
	check("put", c.Put, "KEY", "VALUE")
	check("delete", c.Delete, "KEY")
	check("swap", c.Swap, "KEY", "OLD", "VALUE")
	check("create", c.Create, "KEY", "VALUE")
	check("append", c.Append, "KEY", "VALUE")
	check("increment", c.Increment, "KEY")
	return err
}

// commandClient implements the key-value operations with command templates.
type commandClient struct {
	// master is the router for writes.
	master *router
	// reads is master, or a router that starts at the client's own server.
	reads    *router
	commands commands
}

// templateClient is the client of a user's command templates, which may omit operations.
type templateClient struct{ commandClient }

// Supports implements workloads.Partial. A method is supported if it has a template.
func (c templateClient) Supports(method string) bool {
	switch method {
	case "Delete":
		return c.commands.Delete != ""
	case "CompareAndSwap":
		return c.commands.Swap != "" || c.commands.Create != ""
	case "AppendValue":
		return c.commands.Append != ""
	case "Increment":
		return c.commands.Increment != ""
	}
	return true
}

// SwapsFrom implements workloads.PartialSwaps.
func (c templateClient) SwapsFrom(old workloads.Value) bool {
	if old.Found {
		return c.commands.Swap != ""
	}
	return c.commands.Create != ""
}

// do sends a command through r and returns the reply, which is nil for an absent key. Variables are
// replaced after the split, so a key or value with white space stays one argument.
func (c commandClient) do(ctx context.Context, r *router, template, key, value, old string) (any, error) {
	if template == "" {
		return nil, workloads.NoEffect(fmt.Errorf("redis: no command template: %w", errors.ErrUnsupported))
	}
	values := map[string]string{"KEY": key, "VALUE": value, "OLD": old, "$": "$"}
	var args []any
	for word := range strings.FieldsSeq(template) {
		args = append(args, os.Expand(word, func(name string) string { return values[name] }))
	}
	return r.do(ctx, key, args...)
}

func (c commandClient) Close() {
	c.master.close()
	c.reads.close()
}

func (c commandClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	reply, err := c.do(ctx, c.reads, c.commands.Get, key, "", "")
	if err != nil {
		return workloads.Value{}, err
	}
	if _, ok := reply.(string); !ok && reply != nil {
		return workloads.Value{}, fmt.Errorf("redis: get returned %v, want a string", reply)
	}
	return decodeValue(reply), nil
}

func (c commandClient) Put(ctx context.Context, key, value string) error {
	return c.write(ctx, "put", c.commands.Put, key, value)
}

// AppendValue implements workloads.Appender.
func (c commandClient) AppendValue(ctx context.Context, key, suffix string) error {
	return c.write(ctx, "append", c.commands.Append, key, suffix)
}

// Increment implements workloads.Incrementer.
func (c commandClient) Increment(ctx context.Context, key string) error {
	return c.write(ctx, "increment", c.commands.Increment, key, "")
}

// write sends a command whose reply must be OK or an integer. name identifies it in errors.
func (c commandClient) write(ctx context.Context, name, template, key, value string) error {
	reply, err := c.do(ctx, c.master, template, key, value, "")
	if errors.Is(err, workloads.ErrNoEffect) && hasErrorPrefix(err, "unknown command") {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err) // the server is only partly compatible
	}
	if err != nil {
		return err
	}
	if _, isCount := reply.(int64); reply != "OK" && !isCount {
		c.master.close()
		return fmt.Errorf("redis: %s returned %v, want OK or an integer", name, reply)
	}
	return nil
}

func (c commandClient) Delete(ctx context.Context, key string) error {
	_, err := c.do(ctx, c.master, c.commands.Delete, key, "", "")
	return err
}

func (c commandClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	template := c.commands.Create
	if old.Found {
		template = c.commands.Swap
	}
	reply, err := c.do(ctx, c.master, template, key, value, old.Value)
	if err != nil {
		return workloads.Swap{}, err
	}
	switch reply {
	case "OK", int64(1):
		return workloads.Swap{Swapped: true}, nil
	case nil, int64(0):
		return workloads.Swap{}, nil
	}
	return workloads.Swap{}, fmt.Errorf("redis: %s returned %v, want OK, 1, nil or 0", template, reply)
}
