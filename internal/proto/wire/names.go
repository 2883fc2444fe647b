package wire

import (
	"fmt"
	"strconv"
	"strings"
)

// FirstPDMemberID is the Raft ID, and the node ID, of the PD member that operators know as pd1.
const FirstPDMemberID = 100

// PDMemberName returns the name of the PD member with the given Raft ID, such as pd1.
func PDMemberName(id uint64) string { return fmt.Sprintf("pd%d", id-FirstPDMemberID+1) }

// ParsePDMemberName is the inverse of [PDMemberName]. ok is false if name has another form.
func ParsePDMemberName(name string) (id uint64, ok bool) {
	digits, found := strings.CutPrefix(name, "pd")
	number, err := strconv.ParseUint(digits, 10, 32)
	if !found || err != nil || number == 0 {
		return 0, false
	}
	return number + FirstPDMemberID - 1, true
}
