package scaffold

import (
	"fmt"
	"regexp"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// parse inserts these commands into a script, and shell.intercept implements them.
const (
	// skipCommand replaces a part of a script. It records and prints its argument, the part's text.
	skipCommand = "ordeal-skip"
	// iterateCommand begins each iteration of a loop. It fails after iterationsMax calls.
	iterateCommand = "ordeal-iterate"
)

// hostnameCall matches a substitution that yields the container's name or address.
var hostnameCall = regexp.MustCompile(`^\$\(hostname( -[iI]\b.*| -[fs])?\)$`)

// parse returns a script in a form that is safe to interpret. That form has no redirections,
// process substitutions, pipes or background jobs, and its loops are bounded. A script with a
// syntax error is recorded as skipped, and is empty.
func (s *shell) parse(script string) *syntax.File {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		s.skip(fmt.Sprintf("a script with a syntax error (%v)", err))
		return new(syntax.File)
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.Stmt:
			simplifyStatement(node)
		case *syntax.Word:
			s.simplifyWord(node)
		case *syntax.CmdSubst:
			return s.simplifySubstitution(node)
		case *syntax.ParamExp:
			if node.Param != nil {
				s.expanded[node.Param.Value] = true
			}
			// ${NAME:?} would end the script if the user supplies the variable only at run time.
			if e := node.Exp; e != nil && (e.Op == syntax.ErrorUnset || e.Op == syntax.ErrorUnsetOrNull) {
				node.Exp = nil
			}
		}
		return true
	})
	return file
}

// simplifyStatement makes a statement run in the foreground and without redirections, and bounds
// it if it is a loop.
func simplifyStatement(st *syntax.Stmt) {
	st.Redirs = nil
	st.Background = false
	switch cmd := st.Cmd.(type) {
	case nil:
		st.Cmd = newCall(":")
	case *syntax.BinaryCmd:
		if cmd.Op == syntax.Pipe || cmd.Op == syntax.PipeAll {
			st.Cmd = &syntax.Block{Stmts: []*syntax.Stmt{cmd.X, cmd.Y}}
		}
	case *syntax.ForClause:
		head, _, _ := strings.Cut(printScript(cmd), "\n")
		head, _, _ = strings.Cut(head, "; do")
		head += " ..."
		if cmd.Select {
			st.Cmd = newCall(skipCommand, head)
		} else {
			cmd.Do = boundIterations(head, cmd.Do)
		}
	case *syntax.WhileClause:
		head := "while "
		if cmd.Until {
			head = "until "
		}
		head += strings.TrimSpace(printScript(&syntax.File{Stmts: cmd.Cond})) + " ..."
		if isComparison(cmd.Cond) {
			cmd.Do = boundIterations(head, cmd.Do)
		} else {
			st.Cmd = newCall(skipCommand, head) // it waits for a program, whose result is unknown
		}
	}
}

// isComparison reports whether the condition of a loop depends only on variables and files.
func isComparison(condition []*syntax.Stmt) bool {
	if len(condition) != 1 {
		return false
	}
	switch cmd := condition[0].Cmd.(type) {
	case *syntax.TestClause, *syntax.ArithmCmd:
		return true
	case *syntax.CallExpr:
		return len(cmd.Args) > 0 && oneOf(cmd.Args[0].Lit(), "[ test getopts")
	}
	return false
}

// boundIterations returns the body of a loop, preceded by "iterateCommand HEAD || break".
func boundIterations(head string, body []*syntax.Stmt) []*syntax.Stmt {
	guard := &syntax.BinaryCmd{
		Op: syntax.OrStmt,
		X:  &syntax.Stmt{Cmd: newCall(iterateCommand, head)},
		Y:  &syntax.Stmt{Cmd: newCall("break")},
	}
	return append([]*syntax.Stmt{{Cmd: guard}}, body...)
}

// simplifyWord replaces process substitutions with their text. It quotes command substitutions, so
// that one which yields its own text remains a single argument.
func (s *shell) simplifyWord(word *syntax.Word) {
	for i, part := range word.Parts {
		switch part := part.(type) {
		case *syntax.ProcSubst:
			s.skip(printScript(part))
			word.Parts[i] = quote(printScript(part))
		case *syntax.DblQuoted:
			if len(part.Parts) == 0 {
				word.Parts[i] = &syntax.SglQuoted{} // package expand loses the field of "" after a space
			}
		case *syntax.CmdSubst:
			if !isEvaluable(part) {
				word.Parts[i] = &syntax.DblQuoted{Parts: []syntax.WordPart{part}}
			}
		}
	}
}

// simplifySubstitution makes a command substitution that needs a program yield its own text. It
// reports whether the substitution has kept its commands.
func (s *shell) simplifySubstitution(substitution *syntax.CmdSubst) bool {
	if isEvaluable(substitution) {
		return true
	}
	text := printScript(substitution)
	replacement := newCall(skipCommand, text)
	if hostnameCall.MatchString(text) {
		replacement = newCall("echo", s.hostname)
	}
	*substitution = syntax.CmdSubst{Stmts: []*syntax.Stmt{{Cmd: replacement}}}
	return false
}

// isEvaluable reports whether the output of a command substitution is known without a program.
func isEvaluable(substitution *syntax.CmdSubst) bool {
	if len(substitution.Stmts) != 1 {
		return false
	}
	call, ok := substitution.Stmts[0].Cmd.(*syntax.CallExpr)
	return ok && len(call.Args) > 0 && oneOf(call.Args[0].Lit(), "echo pwd")
}

// newCall returns a simple command with literal arguments.
func newCall(name string, args ...string) *syntax.CallExpr {
	call := &syntax.CallExpr{Args: []*syntax.Word{{Parts: []syntax.WordPart{&syntax.Lit{Value: name}}}}}
	for _, arg := range args {
		call.Args = append(call.Args, &syntax.Word{Parts: []syntax.WordPart{quote(arg)}})
	}
	return call
}

// quote returns the part of a word that stands for text, even after it is printed and parsed again.
func quote(text string) syntax.WordPart {
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(text)
	return &syntax.DblQuoted{Parts: []syntax.WordPart{&syntax.Lit{Value: escaped}}}
}

// printScript returns the source code of a script, a command or a part of a word.
func printScript(node syntax.Node) string {
	var text strings.Builder
	_ = syntax.NewPrinter().Print(&text, node) // fails only for other kinds of nodes
	return text.String()
}
