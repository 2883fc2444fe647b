package formats

import "ordeal/checker"

// timestampCall is the only operation whose results must grow, in addition to being unique. Other
// names, such as "ts", do not show that, so -ops has to declare them; see mappingAdvice.
const timestampCall = "timestamp"

// isTimestamp reports whether the operation requests a timestamp.
func (w *word) isTimestamp() bool { return w.f == timestampCall }

// parseGenerated parses the ID or the timestamp that a successful call has returned.
func (cv *converter) parseGenerated(c *call, out *value, op *checker.Op) {
	ordered := cv.model.Name == timestampsModel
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
	case ordered && out.kind == kindMap:
		out = cv.parseHybridTimestamp(c, out)
	case ordered && len(out.items) > 1:
		cv.f.skipPart(c, "batch", Unchecked{
			Reason:    "a list is checked as the parts of one timestamp, and not as several",
			CouldHide: true,
		})
	}
	op.Found = true
	op.Read = cv.f.names.text(out)
}

// parseHybridTimestamp returns a map of the fields physical and logical as the list of those two.
// Any other field might take part in the order, so it returns all other maps unchanged.
func (cv *converter) parseHybridTimestamp(c *call, stamp *value) *value {
	physical, logical := stamp.get("physical"), stamp.get("logical")
	isHybrid := physical != nil && logical != nil
	for i := 0; i < len(stamp.items); i += 2 {
		isHybrid = isHybrid && (stamp.items[i].text == "physical" || stamp.items[i].text == "logical")
	}
	if isHybrid {
		return pairOf(physical, logical)
	}
	cv.f.skipPart(c, "order", Unchecked{
		Reason:    "unknown for a map with fields other than physical and logical; -model=ids checks only uniqueness",
		CouldHide: true,
	})
	return stamp
}
