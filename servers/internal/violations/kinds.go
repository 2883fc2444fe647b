package violations

import (
	"errors"

	"ordeal/checker"
	"ordeal/harness/known"
)

// HeadlineMax bounds the server's text in a headline, in characters.
const HeadlineMax = 300

// NewMember is violated by a member that has joined with an empty directory. Both an adapter and
// the checks of a healed system report it.
var NewMember = checker.Property{
	Title: known.KindNewMemberDiffers,
	Text:  "A new member arrives at the views of the other members.",
}

// IsViolation reports whether the result of a check fails the run.
func IsViolation(err error) bool {
	_, ok := errors.AsType[*checker.Violation](err)
	return ok
}
