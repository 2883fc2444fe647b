package scaffold

import (
	"cmp"
	"path"
	"strconv"
	"strings"
)

// fields expands words, removes their quotes, and splits the values of unquoted variables.
func (s *shell) fields(words ...string) (fields []string) {
	const boundary = "\x00" // separates fields
	const quoted = "\x01"   // preserves a field that is otherwise empty
	for _, word := range words {
		if oneOf(word, `"$@" "${@}"`) {
			fields = append(fields, s.args...)
			continue
		}
		text := wordPart.ReplaceAllStringFunc(word, func(part string) string {
			switch {
			case len(part) == 1:
				return part
			case part[0] == '\\':
				return part[1:]
			case part[0] == '\'':
				return quoted + part[1:len(part)-1]
			case part[0] == '"':
				return quoted + s.expand(part[1:len(part)-1])
			}
			value := s.expand(part)
			if value == part {
				return part
			}
			return strings.NewReplacer(" ", boundary, "\t", boundary, "\n", boundary).Replace(value)
		})
		for field := range strings.SplitSeq(text, boundary) {
			if field != "" {
				fields = append(fields, strings.ReplaceAll(field, quoted, ""))
			}
		}
	}
	return fields
}

// expand replaces the variables in text. An unsupported substitution is recorded, and remains.
func (s *shell) expand(text string) string {
	return expandable.ReplaceAllStringFunc(text, func(reference string) string {
		m := parameter.FindStringSubmatch(reference)
		switch {
		case reference[0] == '\\':
			return reference[1:]
		case hostnameCall.MatchString(reference):
			return s.locals["HOSTNAME"]
		case m == nil:
			s.skipped = append(s.skipped, reference)
			return reference
		}
		operand := strings.Join(s.fields(m[3]), " ")
		return s.parameter(m[1], strings.TrimPrefix(m[2], ":"), operand)
	})
}

// parameter evaluates a reference such as ${NAME:-operand}. It treats empty variables as unset.
func (s *shell) parameter(name, operator, operand string) string {
	s.expanded[name] = true
	value := cmp.Or(s.env[name], s.locals[name])
	position, _ := strconv.Atoi(name)
	switch {
	case oneOf(name, "@ *"):
		value = strings.Join(s.args, " ")
	case name == "#":
		value = strconv.Itoa(len(s.args))
	case position >= 1 && position <= len(s.args):
		value = s.args[position-1]
	}
	switch {
	case operator == "=" && value == "":
		s.assign(name, operand)
		return operand
	case operator == "-" && value == "", operator == "+" && value != "":
		return operand
	case oneOf(operator, "# ## % %%"):
		return trimPattern(value, operator, operand)
	}
	return value
}

// trimPattern removes the shortest (#, %) or longest (##, %%) prefix or suffix that matches.
func trimPattern(value, operator, pattern string) string {
	for i := range len(value) + 1 {
		if oneOf(operator, "## %") {
			i = len(value) - i
		}
		removed, kept := value[:i], value[i:]
		if operator[0] == '%' {
			removed, kept = kept, removed
		}
		if ok, _ := path.Match(pattern, removed); ok {
			return kept
		}
	}
	return value
}
