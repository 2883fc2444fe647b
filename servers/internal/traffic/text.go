package traffic

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/checker/report"
	"ordeal/internal/phrase"
	"ordeal/internal/secret"
)

const (
	// textMax bounds the text of a message, and aboutMax its field About, in bytes.
	textMax  = 160
	aboutMax = 400
	// wordMax bounds a word of either. A longer one is a value, and no name.
	wordMax = 64
	// examinedMax is the number of bytes of a packet or a body in which text is searched.
	examinedMax = 4 << 10
	// readableMin is the length from which readable characters are unlikely to be binary data.
	readableMin = 3
	// nestingMax bounds the depth to which strings are searched in a protocol buffer.
	nestingMax = 4
)

// isUnreadable reports whether a character is other than printable ASCII.
func isUnreadable(r rune) bool { return r < ' ' || r > '~' }

// readableParts returns the runs of readable characters at the start of some data. In a protocol of lines,
// they are the lines.
func readableParts(data []byte) (parts []string) {
	for line := range bytes.Lines(data[:min(len(data), examinedMax)]) {
		line = bytes.TrimRight(line, "\r\n")
		isText := !bytes.ContainsFunc(line, isUnreadable)
		for part := range bytes.FieldsFuncSeq(line, isUnreadable) {
			if isText || len(part) >= readableMin {
				parts = append(parts, string(part))
			}
		}
	}
	return parts
}

// describeBytes returns the message for data of an unknown protocol.
func describeBytes(data []byte) report.Message {
	parts := readableParts(data)
	if len(parts) == 0 {
		return report.Message{Text: fmt.Sprintf("%d bytes", len(data))}
	}
	return newMessage("", parts)
}

// namePattern matches what may be a key or the name of an object.
var namePattern = regexp.MustCompile(`[\w$/.:-]+`)

// newMessage returns a message whose text is a name and some parts, and that is about the names in the parts.
func newMessage(name string, parts []string) report.Message {
	content := secret.Text(strings.Join(parts, " ")) // before a secret is split into names
	text := strings.TrimSpace(name + " " + content)
	var names []string
	for _, word := range namePattern.FindAllString(content, aboutMax) {
		if len(word) <= wordMax && !slices.Contains(names, word) {
			names = append(names, word)
		}
	}
	return report.Message{Text: phrase.Clip(text, textMax), About: phrase.Clip(strings.Join(names, " "), aboutMax)}
}

// protoFields holds the fields of an encoded protocol buffer by their numbers.
type protoFields struct {
	// numbers holds the last value of each field that is a varint.
	numbers map[protowire.Number]uint64
	// contents holds the values of the fields that have a length.
	contents map[protowire.Number][][]byte
	// ordered holds all those values in their order.
	ordered [][]byte
}

// parseProto splits a protocol buffer into its fields, and reports whether it is valid.
func parseProto(b []byte) (f protoFields, valid bool) {
	f = protoFields{numbers: map[protowire.Number]uint64{}, contents: map[protowire.Number][][]byte{}}
	for len(b) > 0 {
		number, kind, tagBytes := protowire.ConsumeTag(b)
		if tagBytes < 0 {
			return f, false
		}
		b = b[tagBytes:]
		valueBytes := protowire.ConsumeFieldValue(number, kind, b)
		if valueBytes < 0 {
			return f, false
		}
		switch kind {
		case protowire.VarintType:
			f.numbers[number], _ = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			content, _ := protowire.ConsumeBytes(b)
			f.contents[number] = append(f.contents[number], content)
			f.ordered = append(f.ordered, content)
		}
		b = b[valueBytes:]
	}
	return f, true
}

// nested returns the fields of the message in a field. They are empty if there is no valid one.
func (f protoFields) nested(number protowire.Number) protoFields {
	if len(f.contents[number]) == 0 {
		return protoFields{}
	}
	if inner, valid := parseProto(f.contents[number][0]); valid {
		return inner
	}
	return protoFields{}
}

// protoStrings returns the readable strings in a protocol buffer whose schema is unknown.
func protoStrings(b []byte, depth int) (all []string) {
	fields, valid := parseProto(b)
	if !valid || depth == nestingMax {
		return nil
	}
	for _, content := range fields.ordered {
		if start := content[:min(len(content), wordMax)]; len(start) > 0 && !bytes.ContainsFunc(start, isUnreadable) {
			all = append(all, string(start))
		} else {
			all = append(all, protoStrings(content, depth+1)...)
		}
	}
	return all
}
