package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"time"
)

const (
	// tellMax is how long a command that is told of a new failure may take.
	tellMax = 30 * time.Second
	// answerMax is how much of what it says is shown, in bytes.
	answerMax = 300
)

// notification is what a command reads about a new kind of failure.
type notification struct {
	Verdict  string `json:"verdict"`
	Kind     string `json:"kind"`
	Reason   string `json:"reason"`
	Workload string `json:"workload"`
	Seed     uint64 `json:"seed"`
	Replay   string `json:"replay"`
	Report   string `json:"report"`
}

// tell runs the command that wants to hear of new failures. What goes wrong is an error for the console: no night ends for
// that.
func (n Night) tell(ctx context.Context, f NightFailure) error {
	if n.Notify == "" {
		return nil
	}
	text, err := json.Marshal(notification{
		Verdict: string(f.Verdict), Kind: f.Kind, Reason: f.Reason, Workload: f.Workload, Seed: f.Seed, Replay: f.Replay,
		Report: n.Out + "/" + f.Report(),
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tellMax)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", n.Notify)
	cmd.Stdin, cmd.Env = bytes.NewReader(text), append(os.Environ(), "ORDEAL_KIND="+f.Kind, "ORDEAL_REPLAY="+f.Replay)
	cmd.WaitDelay = stopTimeout
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("-notify: %w: %s", err, out[:min(len(out), answerMax)])
	}
	return nil
}
