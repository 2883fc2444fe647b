package stress

import (
	"context"
	"maps"
	"time"

	"ordeal/harness/cases"
	"ordeal/harness/runs"
)

var _ cases.Staller = (*executor)(nil)

// stallsPerTimeout is the minimum ratio of a test's timeout to a lengthened stall. Longer ones could make
// a test look as if it hung.
const stallsPerTimeout = 16

// WithLongerStalls implements cases.Staller.
func (e *executor) WithLongerStalls(c runs.Config, factor int) (runs.Config, time.Duration) {
	o, err := optionsOf(c)
	limit := time.Duration(factor) * o.stall
	if err != nil || limit > min(stallMax, o.timeout/stallsPerTimeout) {
		return c, 0
	}
	options := map[string]string{}
	maps.Copy(options, c.Options)
	options["stall"] = limit.String()
	c.Options = options
	return c, limit
}

// DelayOf implements cases.Staller. It has a budget of its own.
func (e *executor) DelayOf(ctx context.Context, failed *runs.Summary) (total time.Duration, err error) {
	x, err := e.executionOf(failed.Config)
	if err != nil {
		return 0, err
	}
	left, status := e.shrinkLeft, e.status
	defer func() { e.shrinkLeft, e.status = left, status }()
	e.shrinkLeft, e.status = shrinkBudget, func(string) {}
	stalls, _, err := e.findDelays(ctx, x, failed)
	for _, stall := range stalls {
		total += roundUp(stall.Length)
	}
	return total, err
}
