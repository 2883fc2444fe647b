//go:build !linux || !(amd64 || arm64)

package disk

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"ordeal/world"
)

// Disk is what other systems than Linux on amd64 and arm64 do not have.
type Disk struct{}

var errOther = fmt.Errorf("disks that lose power need Linux on amd64 or arm64: %w", errors.ErrUnsupported)

func New(string) (*Disk, error)                    { return nil, errOther }
func (*Disk) Wrap(*exec.Cmd) (func() error, error) { return nil, errOther }
func (*Disk) Await(context.Context, Trap) string   { return "" }
func (*Disk) Inject(world.DiskFault)               {}
func (*Disk) Heal() uint64                         { return 0 }
func (*Disk) Holds() time.Time                     { return time.Time{} }
func (*Disk) CutPower()                            {}
func (*Disk) Settle() (Loss, error)                { return Loss{}, errOther }
func (*Disk) Counts() Counts                       { return Counts{} }
func (*Disk) Wipe() error                          { return errOther }
func (*Disk) Close() error                         { return nil }
func (*Disk) Notes() []string                      { return nil }

// Child does nothing here.
func Child() {}
