// Package phrase formats messages that record which keys, regions and nodes they mention.
//
// A report selects its steps and log lines by the objects of a violation. It takes them from fields,
// so that rewording a message cannot change the report. The code that detects a violation fills
// those fields by passing [Key], [Region], [Store] and others as format arguments:
//
//	t := phrase.Format("%s lost the lease of %s", phrase.Store(store), phrase.Region(region))
//	t.String()          // "s2 lost the lease of region 7"
//	t.Objects().Regions // [7]
//	t.Objects().Nodes   // [2]
package phrase

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

// Text is a formatted message and the objects that it mentions. It is immutable. The zero value is
// the empty message.
type Text struct {
	text string
	// brief is the form for a headline.
	brief   string
	objects world.Objects
	// rename formats the message again with other names. It is nil if the message has no name to
	// replace.
	rename func(Names) Text
}

// Names replaces the usual names of regions and stores. Both functions must be set.
type Names struct {
	// Region returns the name to print instead of "region 7".
	Region func(id uint64) string
	// Store returns the name to print instead of "s2".
	Store func(id world.NodeID) string
}

// Mention returns a text that mentions the given objects, whatever its words.
func Mention(text string, objects world.Objects) Text {
	return Text{text: text, brief: text, objects: objects}
}

// Mentioner is implemented by values that stand for keys, regions or nodes. [Format] uses their mention,
// so that its callers cannot forget it.
type Mentioner interface{ Mention() Text }

// Detail is like [Format], for a part of a message that its headline omits.
func Detail(format string, args ...any) Text { return Format(format, args...).Briefly("") }

// Briefly returns t with another form for headlines. It also mentions the objects of that form.
func (t Text) Briefly(format string, args ...any) Text {
	brief := Format(format, args...)
	return Text{
		text:    t.text,
		brief:   brief.brief,
		objects: t.objects.Union(brief.objects),
		rename:  func(n Names) Text { return t.Rename(n).Briefly("%s", brief.Rename(n)) },
	}
}

// Brief returns the form for a headline, which has rounded durations and lacks the details.
func (t Text) Brief() string { return t.brief }

// round rounds a duration to three significant digits, or to seconds if that is more precise.
func round(d time.Duration) time.Duration {
	const digitsLimit = 1000
	unit := time.Nanosecond
	for unit < time.Second && d.Abs() >= digitsLimit*unit {
		unit *= 10
	}
	return d.Round(unit)
}

// Key returns a mention of a key, or of the name of an object such as a stream. It prints as the
// bare key, so the verb %q quotes it.
func Key[K ~string | ~[]byte](key K) Text {
	return Mention(string(key), world.Objects{Keys: []string{string(key)}})
}

// Range returns a mention of a key range, which prints as ["a", "b").
func Range(r world.KeyRange) Text {
	return Mention(r.String(), world.Objects{Ranges: []world.KeyRange{r}})
}

// Node returns a mention of a node, which prints as its name.
func Node(id world.NodeID, name string) Text {
	return Mention(name, world.Objects{Nodes: []world.NodeID{id}})
}

// Region returns a mention of a region, which prints as "region 7".
func Region(id uint64) Text {
	t := Mention(fmt.Sprintf("region %d", id), world.Objects{Regions: []uint64{id}})
	t.rename = func(n Names) Text { return Format("%s", n.Region(id)) }
	return t
}

// Store returns a mention of a store, which prints as "s2". That is also the name of any node that has
// no other.
func Store[ID ~uint64](id ID) Text {
	t := Node(world.NodeID(id), fmt.Sprintf("s%d", id))
	t.rename = func(n Names) Text { return Format("%s", n.Store(world.NodeID(id))) }
	return t
}

// Format is like [fmt.Sprintf]. The result mentions everything that its arguments of type Text or
// Mentioner mention. Other arguments contribute only their text, whatever it contains.
func Format(format string, args ...any) Text {
	t := Text{text: fmt.Sprintf(format, args...)}
	var briefArgs []any // nil while no argument has a brief form
	abbreviate := func(i int, brief any) {
		if briefArgs == nil {
			briefArgs = slices.Clone(args)
		}
		briefArgs[i] = brief
	}
	for i, arg := range args {
		if m, ok := arg.(Mentioner); ok {
			arg = m.Mention()
		}
		switch arg := arg.(type) {
		case Text:
			t.objects = t.objects.Union(arg.objects)
			if arg.brief != arg.text {
				abbreviate(i, arg.brief)
			}
		case time.Duration:
			abbreviate(i, round(arg))
		}
	}
	t.brief = t.text
	if briefArgs != nil {
		t.brief = fmt.Sprintf(format, briefArgs...)
	}
	t.rename = func(n Names) Text {
		renamed := slices.Clone(args)
		for i, arg := range args {
			if part, ok := arg.(Text); ok {
				renamed[i] = part.Rename(n)
			}
		}
		return Format(format, renamed...)
	}
	return t
}

// Join concatenates parts, with sep between them.
func Join(parts []Text, sep string) Text {
	verbs := make([]string, len(parts))
	args := make([]any, len(parts))
	for i, part := range parts {
		verbs[i] = "%s"
		args[i] = part
	}
	return Format(strings.Join(verbs, strings.ReplaceAll(sep, "%", "%%")), args...)
}

// String returns the message.
func (t Text) String() string { return t.text }

// IsEmpty reports whether the message is "".
func (t Text) IsEmpty() bool { return t.text == "" }

// Objects returns the mentioned objects. The caller must not modify their lists.
func (t Text) Objects() world.Objects { return t.objects }

// Rename returns the message with other names for its regions and stores. The result mentions
// neither, since the IDs do not denote regions and stores after all.
//
// Rename formats the original arguments again, so they must not have changed since [Format].
func (t Text) Rename(n Names) Text {
	if t.rename == nil {
		return t
	}
	return t.rename(n)
}

// Clip shortens text to at most width characters, and marks the cut with an ellipsis. Characters
// are counted as runes, and width must be positive.
func Clip(text string, width int) string {
	if r := []rune(text); len(r) > width {
		return string(r[:width-1]) + "…"
	}
	return text
}

// FirstLines returns the first n lines of a text.
func FirstLines(text string, n int) string {
	lines := slices.Collect(strings.Lines(text))
	return strings.Join(lines[:min(n, len(lines))], "")
}

// Seconds formats a duration in seconds, with at least millisecond precision and without
// rounding.
func Seconds(d time.Duration) string {
	text := fmt.Sprintf("%d.%09d", d/time.Second, d%time.Second)
	millis := len(text) - 6
	return text[:millis] + strings.TrimRight(text[millis:], "0") + "s"
}

// Plural formats a count with a regular English noun, as in "1 commit" or "2 commits".
func Plural[N int | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// And joins some items as in "a, b and c".
func And[S ~string](items []S) string {
	var text strings.Builder
	for i, item := range items {
		if i == len(items)-1 && i > 0 {
			text.WriteString(" and ")
		} else if i > 0 {
			text.WriteString(", ")
		}
		text.WriteString(string(item))
	}
	return text.String()
}
