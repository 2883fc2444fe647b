package simulated

import (
	"fmt"
	"strconv"

	"ordeal/world"
)

// cutDigits is the length of the largest uint64.
const cutDigits = 20

// FormatCut returns the value of Variable for a run with the given runs.Config.CutAt.
//
// A cut must not change the run before its time. It therefore bypasses the guest's plan, whose text
// determines the name of the guest's directory and its allocations. The value always has the same
// length, so that the guest's memory has the same layout.
func FormatCut(at world.Time) string { return fmt.Sprintf("%0*d", cutDigits, uint64(at)) }

// ParseCut parses the result of FormatCut. It allocates no memory for a valid text.
func ParseCut(text string) (world.Time, error) {
	at, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("invalid %s %q", Variable, text)
	}
	return world.Time(at), nil
}
