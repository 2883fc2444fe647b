package report

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/internal/nodelog"
)

// Levels of log lines.
const (
	levelDebug = "debug"
	levelInfo  = "info"
	levelWarn  = "warn"
	levelError = "error"
	// levelHarness marks the notes of Ordeal itself.
	levelHarness = "ordeal"
)

// levelNames maps the words of common loggers, in lower case, to the levels above.
var levelNames = map[string]string{
	"trace": levelDebug, "trc": levelDebug, "debug": levelDebug, "dbg": levelDebug,
	"info": levelInfo, "inf": levelInfo, "notice": levelInfo, "note": levelInfo, "log": levelInfo,
	"warn": levelWarn, "warning": levelWarn, "wrn": levelWarn,
	"error": levelError, "err": levelError, "fatal": levelError, "ftl": levelError,
	"panic": levelError, "dpanic": levelError, "critical": levelError,
}

// levelLetters maps the letters of letterPrefix to levels.
var levelLetters = map[string]string{"D": levelDebug, "I": levelInfo, "W": levelWarn, "E": levelError, "F": levelError}

var (
	// pairPattern matches the first pair of a line in the format logfmt.
	pairPattern = regexp.MustCompile(`^([\w.@-]+)=("(?:[^"\\]|\\.)*"|\S*)\s*`)
	// levelPrefix matches a timestamp and a process ID, and captures the word after them.
	levelPrefix = regexp.MustCompile(`^(?:[\d\s\[\]/:.,+-]|\d[TZ]|UTC)*(?:\[(\w+)\]\s+|([A-Z]+)(?::\s*|\s+))`)
	// letterPrefix captures a level of one letter that precedes the date, as in glog's "E0115 08:00:44".
	letterPrefix = regexp.MustCompile(`^([DIWEF])(?:\d{4} |\[\d{4}-)`)
)

// levelPrefixMax bounds a match of levelPrefix, in bytes.
const levelPrefixMax = 64

// logEntry is a log line in its parts. None of them has a line break or a tab.
type logEntry struct {
	// Level is one of the levels above, or "" if it is unknown.
	Level string
	// Text is the message.
	Text string
	// Fields has the other values of a structured line as name=value, without its timestamp.
	Fields string
}

// parseLogLine splits a line that is a JSON object, is in the format logfmt, or has a level next
// to its timestamp. Any other line is all message. Text and Fields have about logLineMax bytes in
// total.
func parseLogLine(l *nodelog.Line) logEntry {
	e := logEntry{Text: l.Message()}
	if l.Event == "" {
		e = splitLogText(l.Text)
	}
	e.Text = clipTo(oneLine(e.Text), logLineMax)
	if e.Fields != "" {
		e.Fields = clipTo(oneLine(e.Fields), max(0, logLineMax-len(e.Text)))
	}
	return e
}

// splitLogText is like parseLogLine, but does not shorten the parts.
func splitLogText(text string) logEntry {
	if note, ok := strings.CutPrefix(text, levelHarness+": "); ok {
		return logEntry{Level: levelHarness, Text: note}
	}
	if fields := parseFields(text); fields != nil {
		return structuredEntry(fields)
	}
	if m := levelPrefix.FindStringSubmatch(text[:min(len(text), levelPrefixMax)]); m != nil {
		if level := levelNames[strings.ToLower(m[1]+m[2])]; level != "" {
			return logEntry{Level: level, Text: text[len(m[0]):]}
		}
	}
	if m := letterPrefix.FindStringSubmatch(text); m != nil {
		return logEntry{Level: levelLetters[m[1]], Text: text}
	}
	return logEntry{Text: text}
}

// parseFields returns the values of a structured line, still quoted, or nil for another line.
func parseFields(text string) map[string]json.RawMessage {
	if strings.HasPrefix(text, `{"`) {
		return parseObject(text)
	}
	fields := map[string]json.RawMessage{}
	for text != "" {
		m := pairPattern.FindStringSubmatch(text)
		if m == nil {
			return nil
		}
		fields[m[1]] = []byte(m[2])
		text = text[len(m[0]):]
	}
	return fields
}

// parseObject returns the members of a JSON object. If the object is malformed, as it is in a long
// line that was split, the field "rest" has the remaining text.
func parseObject(text string) map[string]json.RawMessage {
	fields := map[string]json.RawMessage{}
	decoder := json.NewDecoder(strings.NewReader(text))
	_, _ = decoder.Token() // the opening brace
	for decoder.More() {
		rest := text[decoder.InputOffset():]
		token, _ := decoder.Token() // nil on error
		name, ok := token.(string)
		var value json.RawMessage
		if !ok || decoder.Decode(&value) != nil {
			fields["rest"] = []byte(strings.TrimPrefix(rest, ","))
			break
		}
		fields[name] = value
	}
	return fields
}

// structuredEntry returns the entry with the given fields. An error comes first and the source
// position last, because a long line is cut.
func structuredEntry(fields map[string]json.RawMessage) (e logEntry) {
	var failure, others, position []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		raw := string(fields[name])
		value, err := strconv.Unquote(raw)
		if err != nil {
			value = raw
		}
		field := name + "=" + raw
		if value != "" && !strings.Contains(value, " ") {
			field = name + "=" + value
		}
		level := levelNames[strings.ToLower(value)]
		switch strings.ToLower(strings.TrimPrefix(name, "@")) {
		case "ts", "t", "time", "timestamp":
			// The line has the time of the run.
		case "level", "lvl", "severity":
			e.Level = level
			if level == "" {
				others = append(others, field)
			}
		case "msg", "message":
			e.Text = value
		case "error", "err":
			failure = append(failure, field)
		case "caller", "source", "stacktrace":
			position = append(position, field)
		default:
			others = append(others, field)
		}
	}
	e.Fields = strings.Join(slices.Concat(failure, others, position), " ")
	return e
}
