package revision

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// fail records a violation. The arguments are those of newViolation.
//
// Only the first violation is described. Later ones increase its Count.
func (c *clock) fail(name string, wrong, other *Op, format string, facts ...any) {
	if c.violation == nil {
		c.violation = c.newViolation(name, wrong, other, format, facts...)
	}
	c.violation.Count++
}

// newViolation returns the violation that wrong contradicts other, which may be nil. It is like
// checker.NewViolation, but also shows the revisions of both operations. name is the anomaly. It is
// a format with one verb, for the scope.
func (c *clock) newViolation(name string, wrong, other *Op, format string, facts ...any) *checker.Violation {
	var evidence []*checker.Op
	if other != nil {
		evidence = append(evidence, &other.Op)
	}
	prefix := strings.TrimSuffix(" "+c.formatRevision(wrong), " ")
	v := checker.NewViolation(&wrong.Op, evidence, prefix+format, facts...)
	for _, o := range v.Ops {
		if other != nil && o.ID == other.ID && o.Invoke == other.Invoke {
			v.Notes = append(v.Notes, c.formatRevision(other))
		} else {
			v.Notes = append(v.Notes, c.formatRevision(wrong))
		}
	}
	v.Check = c.scope.checkName()
	v.Guarantee = c.scope.guarantee()
	return v.Named(fmt.Sprintf(name, c.scope))
}

// explain returns the violation for operation i, together with the last change of the key that
// precedes the operation.
//
// The change is omitted if no write with a known revision precedes the operation.
func (k *key) explain(i int) *checker.Violation {
	wrong := k.ops[i]
	text := " is inconsistent with the write history of " + checker.KeyName(k.name)
	if wrong.If != nil {
		text = fmt.Sprintf(", with the condition %+v,%s", *wrong.If, text)
	} else if wrong.Kind == checker.Scan && wrong.Found {
		text = fmt.Sprintf(" returned %q, which%s", wrong.Read, text)
	}
	for _, o := range slices.Backward(k.ops[:i]) {
		if o.known && o.writes() && (wrong.known || o.Return < wrong.Invoke) {
			return k.newViolation(inconsistent, wrong, o, "%s; the last known change is %s", text, k.describe(o))
		}
	}
	return k.newViolation(inconsistent, wrong, nil, "%s", text)
}

// formatRevision formats the revision of an operation, or returns "" if it has none.
func (c *clock) formatRevision(o *Op) string {
	switch {
	case o.inferred:
		return fmt.Sprintf("at %s %d (according to a read; the response was lost)", c.scope, o.Revision)
	case o.AsOf != 0 && o.Detail != nil && o.HasRevision:
		return fmt.Sprintf("as of %s %d, at %[1]s %[3]d", c.scope, o.AsOf, o.Revision)
	case o.AsOf != 0:
		return fmt.Sprintf("as of %s %d", c.scope, o.AsOf)
	case o.HasRevision:
		return fmt.Sprintf("at %s %d", c.scope, o.Revision)
	}
	return ""
}

// describe names an operation by its client, its request and its revision.
func (c *clock) describe(o *Op) string {
	return strings.TrimSpace(fmt.Sprintf("%s's %s %s", o.ClientName(), o.Call(), c.formatRevision(o)))
}

// checkName returns the name of the check of a scope: "revisions" or "versions".
func (s Scope) checkName() string { return string(s) + "s" }

// guarantee returns the guarantee that a violation in a scope breaks.
func (s Scope) guarantee() string {
	return fmt.Sprintf("Requests take effect atomically, in the order of their %[1]ss, which agrees with real time. "+
		"Each change gets a new %[1]s, and each response shows the data as of its %[1]s.", s)
}
