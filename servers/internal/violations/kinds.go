package violations

import (
	"errors"

	"ordeal/checker"
	"ordeal/harness/known"
)

// HeadlineMax bounds the server's text in a headline, in characters.
const HeadlineMax = 300

// The properties that both an adapter and the checks of a healed system refer to.
var (
	// NewMember is violated by a member that has joined with an empty directory.
	NewMember = checker.Property{
		Title: known.KindNewMemberDiffers,
		Text:  "A new member arrives at the views of the other members.",
	}
	// Existence is violated by an object that has vanished.
	Existence = checker.Property{
		Title: known.KindVanished,
		Text:  "An object exists from its acknowledged creation until its deletion.",
	}
)

// IsViolation reports whether the result of a check fails the run.
func IsViolation(err error) bool {
	_, ok := errors.AsType[*checker.Violation](err)
	return ok
}
