//go:build ordeal_simulated

package traffic

import (
	"errors"
	"io"
	"time"
)

// WriteCapture is only a stub in the guest of a simulation, which never calls it. The guest is compiled again
// on each machine, and the library for captures is large.
func (*Recorder) WriteCapture(io.Writer, time.Duration) error { return errors.ErrUnsupported }
