package runner

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"

	"ordeal/cluster"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// Explain prints what runs would do. Some faults strike at failpoints, which only a worker has: it is called like this
// program, and explains them.
func Explain(ctx context.Context, console *harness.Console, self string, cfgs []simtest.Config, w io.Writer) error {
	if len(cluster.Failpoints()) == 0 {
		b, err := Prepare(ctx, console, sources(), self)
		if err != nil {
			return unlessStopped(ctx, err)
		}
		defer b.Close()
		if b.Failpoints {
			cmd := exec.CommandContext(ctx, b.Path, os.Args[1:]...)
			cmd.Stdout, cmd.Stderr = w, os.Stderr
			return unlessStopped(ctx, cmd.Run())
		}
		if err := b.Need(cfgs[0].Bug); err != nil {
			return err
		}
	}
	for i, cfg := range cfgs {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if err := simtest.Explain(cfg, w); err != nil {
			return err
		}
	}
	return nil
}
