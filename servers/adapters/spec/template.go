package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/phrase"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/simproc"
	"ordeal/workloads"
)

// template is a text with variables, and the line at which it starts. The syntax is:
//
//	$NAME or ${NAME}   a built-in variable or a setting
//	$HOST:8080         an address variable with a port
//	${each TEXT}       a function, which may contain templates; see scope.evaluate
//	$$                 a dollar sign
type template struct {
	// text is not yet expanded.
	text string
	// line counts from 1 in the file. Errors refer to it.
	line int
}

// UnmarshalYAML implements yaml.Unmarshaler. It accepts only a scalar, and does not check the
// variables; see loader.checkTemplates.
func (t *template) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.ScalarNode {
		return errorAt(node.Line, "want a string")
	}
	*t = template{text: writtenText(node), line: node.Line}
	return nil
}

// withText returns the template for a part of t. It has the line of t, from which scope.fail
// searches for a mistake.
func (t template) withText(text string) template { return template{text: text, line: t.line} }

// isURL reports whether the template starts with "http://". The scheme may come from the
// environment, but not from a variable.
func (t template) isURL() bool { return strings.HasPrefix(secret.Expand(t.text), "http://") }

// usePattern returns an expression that matches a use of the given variable or function.
func usePattern(name string) *regexp.Regexp {
	return regexp.MustCompile(`\$\{?` + regexp.QuoteMeta(name) + `\b`)
}

// refersTo reports whether one of the templates uses the given variable or function.
func refersTo(name string, templates []template) bool {
	use := usePattern(name)
	return slices.ContainsFunc(templates, func(t template) bool {
		return use.MatchString(strings.ReplaceAll(t.text, "$$", " ")) // $$ starts no variable
	})
}

// scope holds what is needed to expand a template for one node.
type scope struct {
	*Adapter
	// node is the node to which variables such as $NAME refer. Functions like each change it.
	node *servers.Node
	// target is the node to which an operation applies. It is nil outside of operations.
	target *servers.Node
	// source is the node that loses something in a change of a shard. It is nil otherwise.
	source *servers.Node
	// change is the change of a shard that an operation requests. It is zero otherwise.
	change servers.ShardChange
	// parameters holds the values of an operation's parameters, by the names of their variables. For a
	// change of a shard, it also holds those of changeVariables.
	parameters map[string]string
	// listen makes $HOST the address that the node binds, instead of the one that others dial.
	listen bool
	// command protects the values of variables from being split into words.
	command bool
	// announce is the result of servers.PostponeAnnouncement for the call of an operation. It is nil
	// otherwise.
	announce func(receiver *servers.Node)
	// errs collects the mistakes in the templates. Copies of a scope share it.
	errs *error
}

// newScope returns a scope for n in which no mistake has been recorded.
func (a *Adapter) newScope(n *servers.Node) scope {
	return scope{Adapter: a, node: n, errs: new(error)}
}

// variables holds the variables that are not addresses.
var variables = map[string]func(scope) (string, error){
	"BIN":       scope.bin,
	"DIR":       func(s scope) (string, error) { return s.node.Dir, nil },
	"TMPDIR":    func(s scope) (string, error) { return s.node.Dir + simproc.TempSuffix, nil },
	"SRC":       func(s scope) (string, error) { return s.dir, nil },
	"NAME":      func(s scope) (string, error) { return s.node.Name, nil },
	"ID":        func(s scope) (string, error) { return strconv.Itoa(s.number()), nil },
	"MEMBER":    func(s scope) (string, error) { return strconv.Itoa(s.memberID()), nil },
	"JOINS":     func(s scope) (string, error) { return strconv.FormatBool(s.joins()), nil },
	"INDEX":     func(s scope) (string, error) { return strconv.Itoa(s.number() - 1), nil },
	"NODES":     func(s scope) (string, error) { return strconv.Itoa(len(s.node.Members())), nil },
	"MAJORITY":  func(s scope) (string, error) { return strconv.Itoa(len(s.node.Voters())/2 + 1), nil },
	"IS_FIRST":  func(s scope) (string, error) { return strconv.FormatBool(s.number() == 1), nil },
	"IS_SINGLE": func(s scope) (string, error) { return strconv.FormatBool(len(s.node.Members()) == 1), nil },
	"IS_VOTER":  func(s scope) (string, error) { return strconv.FormatBool(!s.node.NonVoter), nil },

	"IS_TXN": scope.usesTransactions,
}

// usesTransactions returns the value of $IS_TXN. It is false outside of a run.
func (s scope) usesTransactions() (string, error) {
	w, err := workloads.ByName(s.node.Workload)
	return strconv.FormatBool(err == nil && w.Transactions), nil
}

// addresses returns the variables that are addresses. Each maps a port to a host and port. Besides
// $HOST, $ADDR, $FIRST and $PEER, each service and each of its nodes has a variable with its name in
// upper case. That of a service stands for its first node.
func (s scope) addresses() map[string]func(port int) string {
	all := map[string]func(int) string{"HOST": s.node.Addr, "ADDR": s.node.Addr, "FIRST": s.node.All[0].Addr}
	all["PEER"] = func(port int) string { return s.peer().Addr(port) }
	if s.listen {
		all["HOST"] = s.node.Listen
	}
	for _, n := range slices.Backward(s.node.All) {
		if n.Service != servers.Server {
			all[strings.ToUpper(n.Name)] = n.Addr
			all[strings.ToUpper(n.Service)] = n.Addr
		}
	}
	return all
}

// reference matches what follows a dollar sign: a variable with an optional port, or the start of a
// function call. Group 1 or 2 is the variable, group 3 the port, and group 4 the function.
var reference = regexp.MustCompile(`^(?:(\w+)|\{(\w+)\})(?::(\d+))?|^\{(\w+)\s`)

// expand returns the text of a template, which is incomplete after a mistake. The mistake is
// recorded in s.errs, which the caller must check. The values of variables are not expanded again.
func (s scope) expand(t template) string {
	var out strings.Builder
	rest := expandPorts(t.text)
	for {
		before, after, found := strings.Cut(rest, "$")
		out.WriteString(before)
		if !found {
			return out.String()
		}
		if strings.HasPrefix(after, "$") {
			out.WriteString("$")
			rest = after[1:]
			continue
		}
		m := reference.FindStringSubmatch(after)
		if m == nil {
			return s.fail(t, "$", errors.New("want a variable after $; write $$ for a dollar sign"))
		}
		matched := m[0]
		function := m[4]

		if function == "" {
			name := cmp.Or(m[1], m[2])
			value, err := s.variable(name, m[3])
			if err != nil {
				return s.fail(t, "$"+matched, err)
			}
			out.WriteString(value)
			rest = after[len(matched):]
			continue
		}

		end := closingBrace(after)
		if end < 0 {
			return s.fail(t, "${"+function, errors.New("missing }"))
		}
		value := s.evaluate(function, t.withText(after[len(matched):end]))
		out.WriteString(value)
		rest = after[end+1:]
	}
}

// portFromEnvironment matches a variable whose port is a reference, as in $HOST:${env PORT}.
var portFromEnvironment = regexp.MustCompile(`\$\{?\w+\}?:\$\{env \w+\}`)

// expandPorts expands such references first, because an address and its port are replaced together.
func expandPorts(text string) string {
	if !strings.Contains(text, ":${env") {
		return text
	}
	return portFromEnvironment.ReplaceAllStringFunc(text, func(address string) string {
		variable, port, _ := strings.Cut(secret.Expand(address), ":")
		if _, err := parsePort(port); err != nil {
			return address
		}
		return variable + ":" + port
	})
}

// fail records a mistake at the line of t that contains the reference, and returns "". It records
// each mistake once, although a list expands its template for every node.
func (s scope) fail(t template, reference string, err error) string {
	offset := slices.IndexFunc(s.lines[t.line-1:], func(line string) bool { return strings.Contains(line, reference) })
	err = errorAt(t.line+max(offset, 0), "%s: %v", reference, err)
	recorded := *s.errs != nil && slices.Contains(strings.Split((*s.errs).Error(), "\n"), err.Error())
	if !recorded {
		*s.errs = errors.Join(*s.errs, err)
	}
	return ""
}

// closingBrace returns the index of the brace that closes the one at the start of text, or -1.
func closingBrace(text string) int {
	depth := 0
	for i, c := range text {
		if c == '{' {
			depth++
		} else if c == '}' {
			depth--
			if depth == 0 {
				return i
			}
		}
	}
	return -1
}

// anyPort stands in for the port where only the host of an address is needed.
const anyPort = 19999

// variable returns the value of a variable, followed by the port unless that is "". An address and
// its port are replaced together, because a network of proxies changes both.
//
// An address without a port yields only the host. In a command, white space and quotes in other
// values are escaped, so a value stays within one word.
func (s scope) variable(name, port string) (string, error) {
	if address := s.addresses()[name]; address != nil {
		if port == "" {
			host, _ := servers.HostPort(address(anyPort))
			return host, nil
		}
		number, err := parsePort(port)
		return address(number), err
	}

	var err error
	value, isSetting := s.setting(name)
	if builtIn := variables[name]; builtIn != nil {
		value, err = builtIn(s)
	} else if added := s.protocol.variables[name]; added != nil {
		value, err = added(s.node)
	} else if !isSetting {
		valid := slices.Concat(
			slices.Sorted(maps.Keys(s.addresses())),
			slices.Sorted(maps.Keys(variables)),
			xslices.Map(slices.Sorted(maps.Keys(s.settings)), strings.ToUpper),
			slices.Sorted(maps.Keys(s.parameters)),
		)
		return "", errors.New("unknown variable " + adviseVariables(name, valid))
	}
	value = s.protect(value)
	if port != "" {
		value += ":" + port // after any other variable, the port is plain text
	}
	return value, err
}

// adviseVariables returns the advice for a variable that is not among the valid ones, which it always lists.
func adviseVariables(name string, valid []string) string {
	advice := phrase.Suggest(name, valid) + "; write $$ for a dollar sign"
	if len(phrase.Similar(name, valid)) > 0 {
		advice += "; valid: " + strings.Join(valid, ", ")
	}
	return advice
}

// malformedBraces matches a brace that does not enclose a name, which os.Expand would drop.
var malformedBraces = regexp.MustCompile(`\$\{(\}|[^}]*$)`)

// RequestVariables returns the variables in a template that a client expands with os.Expand; see
// [Protocol.Verbatim]. It returns an error for the first one that is not valid. $$ is no variable.
func RequestVariables(text string, valid ...string) (used []string, err error) {
	text = strings.ReplaceAll(text, "$$", " ")
	if malformedBraces.MatchString(text) {
		return nil, errors.New("${: want a variable and }; write $$ for a dollar sign")
	}
	os.Expand(text, func(name string) string {
		used = append(used, name)
		if err == nil && !slices.Contains(valid, name) {
			err = fmt.Errorf("unknown variable $%s %s", name, adviseVariables(name, valid))
		}
		return ""
	})
	return used, err
}

// protect returns the value of a variable in a form that stays within one word of a command.
func (s scope) protect(value string) string {
	if !s.command {
		return value
	}
	return specialPattern.ReplaceAllString(value, string(escapeByte)+"$0")
}

// parsePort parses a port from 1 to 65535. With an error it returns anyPort, so that the caller can
// still form an address.
func parsePort(text string) (int, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return anyPort, errors.New("want a port from 1 to 65535")
	}
	return int(port), nil
}

// functions lists the functions of scope.evaluate, other than those of services.
var functions = []string{
	"demoted", "each", "env", "first", "if", "keys", "others", "port", "promoted", "source", "target", "unless",
}

// evaluate returns the value of ${function argument}. The functions are:
//
//	${env NAME}         the value of a variable of Ordeal's environment
//	${port 8080}        the port that the node binds in place of 8080
//	${if COND TEXT}     TEXT if COND is true, or is a setting that is neither default nor false
//	${unless COND TEXT} TEXT otherwise
//	${each TEXT}        TEXT for every store
//	${others TEXT}      TEXT for every store but this node
//	${first TEXT}       TEXT for the first store
//	${target TEXT}      TEXT for the target of an operation
//	${source TEXT}      TEXT for the node that loses a leader, a replica or a slot
//	${promoted TEXT}    TEXT for every replica that gains its vote
//	${demoted TEXT}     TEXT for every replica that loses its vote
//	${keys TEXT}        TEXT for every key of a batch split, which is $KEY
//	${SERVICE TEXT}     TEXT for every node of a service
//
// The items of a list are joined with commas, unless TEXT ends with white space or with a separator
// of its own. A list of nodes omits empty items.
func (s scope) evaluate(function string, argument template) string {
	fail := func(err error) string { return s.fail(argument, "${"+function, err) }
	stores := s.node.Members()
	switch function {
	case "env":
		reference := "${env " + argument.text + "}"
		if !slices.Equal(secret.References(reference), []string{strings.TrimSpace(argument.text)}) {
			return fail(errors.New("want the name of an environment variable, as in ${env API_TOKEN}"))
		}
		return s.protect(secret.Expand(reference))
	case "port":
		port, err := parsePort(secret.Expand(argument.text))
		if err != nil {
			return fail(err)
		}
		_, actual := servers.HostPort(s.node.Listen(port))
		return actual
	case "if", "unless":
		return s.conditional(function, argument)
	case "first":
		stores = stores[:1]
	case "target":
		if s.target == nil {
			return fail(errors.New("only operations that apply to a node have a target"))
		}
		s.node = s.target
		return s.expand(argument)
	case "source":
		if s.source == nil {
			return fail(errors.New("only the roles transfer, remove-replica and move of a sharded server have a source"))
		}
		s.node = s.source
		return s.expand(argument)
	case "promoted", "demoted", "keys":
		return s.expandChangeList(function, argument)
	case "others":
		stores = slices.DeleteFunc(stores, func(n *servers.Node) bool { return n.ID == s.node.ID })
	case "each":
	default:
		if _, isService := s.file.Services[function]; !isService {
			valid := slices.Concat(functions, s.file.helperNames())
			return fail(fmt.Errorf("unknown function %s", phrase.Suggest(function, valid)))
		}
		return s.expandEach(nodesOf(function, s.node), argument)
	}
	return s.expandEach(stores, argument)
}

// conditional evaluates the function if or unless. The first word of its argument is the condition.
func (s scope) conditional(function string, argument template) string {
	end := strings.IndexFunc(argument.text, unicode.IsSpace)
	firstWord := argument.text[:max(end, 0)]
	condition := s.expand(argument.withText(firstWord))
	_, isSetting := s.setting(strings.Trim(firstWord, "${}"))
	if !isSetting && condition != "true" && condition != "false" {
		err := errors.New("want $IS_FIRST, $IS_SINGLE, $IS_TXN, $IS_VOTER, $JOINS, a setting or a parameter, " +
			"and then the text")
		return s.fail(argument, "${"+function, err)
	}
	holds := condition != "" && condition != "false" // a setting is "" for its default

	// The text is expanded even if it is unused, to find its mistakes.
	text := s.expand(argument.withText(argument.text[end+1:]))
	if holds != (function == "if") {
		return ""
	}
	return text
}

// expandEach expands item for each of the nodes, and joins the results as described for evaluate.
func (s scope) expandEach(nodes []*servers.Node, item template) string {
	s.listen = false // the addresses are those that peers dial
	var texts []string
	for _, n := range nodes {
		s.node = n
		if text := s.expand(item); text != "" {
			texts = append(texts, text)
		}
	}
	return joinItems(texts, item)
}

// joinItems joins the expansions of item as described for evaluate.
func joinItems(texts []string, item template) string {
	endsWithSpace := strings.TrimRightFunc(item.text, unicode.IsSpace) != item.text
	if endsWithSpace {
		return strings.Join(texts, "")
	}
	if separator := trailingSeparator.FindString(item.text); separator != "" {
		return strings.TrimSuffix(strings.Join(texts, ""), separator)
	}
	return strings.Join(texts, ",")
}

// trailingSeparator matches the end of a list's item if it replaces the comma between the items.
var trailingSeparator = regexp.MustCompile(`[,;|]$`)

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
