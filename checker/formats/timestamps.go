package formats

import (
	"slices"

	"ordeal/checker"
)

// timestampCall is the name by which -ops declares that an operation returns a timestamp.
const timestampCall = "timestamp"

// timestampOps lists the operations whose results must grow, in addition to being unique.
var timestampOps = []string{
	timestampCall, "gettimestamp", "nexttimestamp", "newtimestamp", "freshtimestamp", "getfreshtimestamp",
	"alloctimestamp", "ts", "getts", "nextts", "tso", "gettso",
}

// withTimestampOps adds timestampOps to a table of operations, and returns it.
func withTimestampOps(kinds map[string]checker.OpKind) map[string]checker.OpKind {
	for _, name := range timestampOps {
		kinds[name] = checker.Generate
	}
	return kinds
}

// isTimestamp reports whether the operation requests a timestamp.
func (w *word) isTimestamp() bool {
	return w.kind == checker.Generate && slices.Contains(timestampOps, w.f)
}

// parseGenerated parses the ID or the timestamp that a successful call has returned.
func (cv *converter) parseGenerated(c *call, out *value, op *checker.Op) {
	ordered := cv.model.Name == timestampsModel
	physical, logical := out.get("physical"), out.get("logical")
	switch {
	case out.isEmptyMarker():
		return
	case out.kind == kindNil:
		cv.f.skipPart(c, "result", Unchecked{Reason: "missing, although the operation succeeded", CouldHide: true})
		return
	case !ordered && c.isTimestamp():
		// If the file's own model differs, the user has chosen this one.
		cv.f.skipPart(c, "order", Unchecked{
			Reason:    "only -model=timestamps checks it",
			CouldHide: cv.model == cv.f.model,
		})
	case ordered && physical != nil && logical != nil && len(out.items) == 4:
		out = pairOf(physical, logical)
	case ordered && len(out.items) > 1:
		cv.f.skipPart(c, "batch", Unchecked{
			Reason:    "a list is checked as the parts of one timestamp, and not as several",
			CouldHide: true,
		})
	}
	op.Found = true
	op.Read = cv.f.names.text(out)
}
