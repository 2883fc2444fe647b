package spec

import (
	"regexp"
	"strings"
)

// escapeByte precedes each special character in the value of a variable in a command.
const escapeByte = '\x00'

var (
	// specialPattern matches the characters that would split a word or start a quote.
	specialPattern = regexp.MustCompile(`[\s'"]`)
	// wordPattern matches a word of a command, or an unclosed quote.
	wordPattern = regexp.MustCompile(`(?s)(?:\x00.|"(?:\x00.|[^"])*"|'(?:\x00.|[^'])*'|[^\s'"])+|['"]`)
	// quotedPattern matches a quoted or escaped part of a word.
	quotedPattern = regexp.MustCompile(`(?s)\x00.|"(?:\x00.|[^"])*"|'(?:\x00.|[^'])*'`)
	// shellSyntax matches words that only a shell understands.
	shellSyntax = regexp.MustCompile(`^(&&?|\|\|?|;|\d?>.*|<)$`)
)

// words expands a command and splits it at white space outside of quotes. No shell is involved,
// because a shell cannot run in simulated time.
//
// It returns an error for a mistake in the template, an unclosed quote, an empty command, or a word
// such as && or > that only a shell would interpret.
func (s scope) words(t template) ([]string, error) {
	s.command = true
	words := wordPattern.FindAllString(s.expand(t), -1)
	for i, w := range words {
		if w == `"` || w == "'" {
			return nil, errorAt(t.line, "unclosed quote in command")
		}
		if shellSyntax.MatchString(w) {
			return nil, errorAt(t.line, "%s needs a shell: use a script, or sh -c '...'", w)
		}
		words[i] = quotedPattern.ReplaceAllStringFunc(w, func(p string) string {
			if p[0] != escapeByte {
				p = p[1 : len(p)-1] // drop the quotes
			}
			return strings.ReplaceAll(p, string(escapeByte), "")
		})
	}
	if *s.errs != nil {
		return nil, *s.errs
	}
	if len(words) == 0 {
		return nil, errorAt(t.line, "the command is empty")
	}
	return words, nil
}
