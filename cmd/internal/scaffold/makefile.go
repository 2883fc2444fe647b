package scaffold

import (
	"cmp"
	"maps"
	"regexp"
	"strings"
)

var (
	// makeVariable matches the definition of a variable, and captures its name and value.
	makeVariable = regexp.MustCompile(`(?m)^(?:export +)?(\w+)[ \t]*[:?]?=[ \t]*([^#\n]*)`)
	// makeReference matches a use of a variable.
	makeReference = regexp.MustCompile(`\$[({]\w+[)}]`)
	// makeRule matches a rule, and captures its target, prerequisites and recipe.
	makeRule = regexp.MustCompile(`(?m)^(\w[\w./-]*) *:([^=#\n]*)(?:#.*)?\n((?:\t.*\n|#.*\n|\n)*)`)
)

// runMake evaluates the recipes that a call of make would run. It supports plain variables and
// explicit rules.
func (s *shell) runMake(c command) {
	text := readText(s.image.source(resolve(c.dir, "Makefile")))
	text = strings.ReplaceAll(text, "\\\n", " ") + "\n"
	variables := maps.Clone(c.env)
	variables["MAKE"] = "make"
	variables["CURDIR"] = c.dir
	for _, m := range makeVariable.FindAllStringSubmatch(text, -1) {
		variables[m[1]] = cmp.Or(variables[m[1]], strings.TrimSpace(m[2]))
	}
	var targets []string
	for _, arg := range c.words[1:] {
		if name, value, ok := strings.Cut(arg, "="); ok {
			variables[name] = value
		} else if !strings.HasPrefix(arg, "-") {
			targets = append(targets, arg)
		}
	}
	for range depthMax {
		text = makeReference.ReplaceAllStringFunc(text, func(r string) string { return variables[r[2:len(r)-1]] })
	}

	rules := map[string][]string{}
	for _, rule := range makeRule.FindAllStringSubmatch(text, -1) {
		rules[rule[1]] = rule
		if len(targets) == 0 {
			targets = []string{rule[1]}
		}
	}
	for i := 0; i < len(targets); i++ {
		rule := rules[targets[i]]
		if rule == nil {
			continue
		}
		delete(rules, targets[i])
		targets = append(targets, strings.Fields(rule[2])...)
		recipe := strings.NewReplacer("$$", "$", "$@", rule[1]).Replace(rule[3])
		for line := range strings.Lines(recipe) {
			s.evaluate(c, strings.TrimLeft(line, "\t @-"), nil /* args */)
		}
	}
}
