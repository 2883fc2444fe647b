package delve

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"slices"
	"strings"
	"sync"
)

// Print is a print statement that is not part of the program.
type Print struct {
	// Location is FILE:LINE, or a function. The values are those before the line is executed.
	Location string
	// Expressions lists the values to print.
	Expressions []string
	// Condition, if not "", must be true for anything to be printed.
	Condition string
}

// ParsePrint parses "LOCATION EXPRESSION, ... [if CONDITION]".
func ParsePrint(text string) (p Print, err error) {
	var list string
	p.Location, list, _ = strings.Cut(strings.TrimSpace(text), " ")
	list, p.Condition, _ = strings.Cut(list, " if ")
	const prefix = "print("
	source := prefix + list + ")"
	tree, err := parser.ParseExpr(source)
	if _, conditionErr := parser.ParseExpr(cmp.Or(p.Condition, "true")); cmp.Or(err, conditionErr) != nil {
		_, reason, _ := strings.Cut(cmp.Or(err, conditionErr).Error(), ": ") // the position is not the user's
		return p, fmt.Errorf("invalid expression: %s", reason)
	}
	call, ok := tree.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return p, errors.New("want FILE:LINE and expressions, such as 'raft.go:120 r.term, m.From if m.Reject'")
	}
	for _, argument := range call.Args {
		p.Expressions = append(p.Expressions, source[argument.Pos()-1:argument.End()-1])
	}
	return p, nil
}

// Printed is the output of one execution of a Print.
type Printed struct {
	// Seconds is the time on the run's clock.
	Seconds float64
	Node    string
	// Location is Print.Location, as the user has written it.
	Location string
	// Expressions lists the printed expressions. If the condition could not be evaluated, it comes
	// first, so that its error is shown.
	Expressions []string
	// Values has the value of each expression.
	Values []string
}

// Text returns the location, and each expression with its value.
func (p Printed) Text() string {
	text := p.Location
	for i, expression := range p.Expressions {
		text += " " + expression + "=" + p.Values[i]
	}
	return text
}

// reachedMax bounds the executions of one Print. Each takes Delve about 3 ms, even if its condition is false.
const reachedMax = 10_000

// statement is a Print with its state in all processes.
type statement struct {
	Print
	// missing is the error of the first program that lacks the statement's location. found is set
	// if any program has that location.
	missing error
	found   bool
	// reached counts the executions of the statement, and printed counts those whose condition
	// held.
	reached, printed int
	// last is the time of the last execution, in seconds on the run's clock.
	last float64
	// valid holds the expressions that have had a value at least once, and so are not misspelled.
	valid map[string]bool
}

// A Printer performs print statements in any number of processes, through breakpoints.
type Printer struct {
	dlv string
	// until is the time on the run's clock at which the statements end.
	until float64
	// abort ends the run.
	abort func()
	// following counts the processes that are still being followed.
	following sync.WaitGroup

	// mu guards the fields below, and the statements.
	mu         sync.Mutex
	statements []*statement
	lines      []Printed
	// err is the first error after a process was released.
	err error
}

// NewPrinter returns a printer that runs the given dlv, and prints until a time on the run's clock, in seconds.
// It calls abort if the run should end early, because a statement has turned out to be invalid.
func NewPrinter(dlv string, prints []Print, until float64, abort func()) *Printer {
	p := &Printer{dlv: dlv, until: until, abort: abort}
	for _, print := range prints {
		p.statements = append(p.statements, &statement{Print: print, valid: map[string]bool{}})
	}
	return p
}

// Attach releases a process, and prints in the background until it exits.
func (p *Printer) Attach(process Process) error {
	s, err := attach(p.dlv, process, "" /* listen */)
	if err != nil {
		return err
	}
	byBreakpoint, err := p.setBreakpoints(s)
	if err == nil {
		err = s.release(process)
	}
	if err != nil {
		s.close()
		return err
	}
	p.following.Go(func() {
		defer s.close()
		if err := p.follow(s, process, byBreakpoint); !errors.Is(err, errExited) {
			p.mu.Lock()
			p.err = cmp.Or(p.err, err)
			p.mu.Unlock()
			p.abort()
		}
	})
	return nil
}

// setBreakpoints sets a breakpoint for each statement whose location the program has. It returns
// the statements by the ID of their breakpoint.
func (p *Printer) setBreakpoints(s *server) (map[int][]*statement, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	byBreakpoint := map[int][]*statement{}
	byAddress := map[uint64]int{}
	for _, st := range p.statements {
		l, err := s.locate(st.Location)
		if errors.Is(err, errOtherProgram) {
			st.missing = cmp.Or(st.missing, err)
			continue
		}
		if err == nil && byAddress[l.PCs[0]] == 0 {
			byAddress[l.PCs[0]], err = s.breakAt(l, "" /* condition */)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", st.Location, err)
		}
		st.found = true
		id := byAddress[l.PCs[0]]
		byBreakpoint[id] = append(byBreakpoint[id], st)
	}
	return byBreakpoint, nil
}

// follow continues a process, and performs the statements at which it stops. It returns
// errExited once the process has exited, and never nil.
func (p *Printer) follow(s *server, process Process, byBreakpoint map[int][]*statement) error {
	for {
		threads, err := s.resume()
		if err != nil {
			return err
		}
		for _, t := range threads {
			if t.BreakPoint == nil {
				continue
			}
			if err := p.performAll(s, process, t, byBreakpoint[t.BreakPoint.ID]); err != nil {
				return err
			}
		}
	}
}

// performAll performs the statements of the breakpoint at which a thread is. It removes the
// breakpoint once none of its statements may print again.
func (p *Printer) performAll(s *server, process Process, t thread, statements []*statement) error {
	seconds, err := s.seconds()
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	mayPrint := func(st *statement) bool { return st.reached < reachedMax && seconds <= p.until }
	for _, st := range statements {
		if !mayPrint(st) {
			continue
		}
		st.reached++
		st.last = seconds
		if err := p.perform(s, process, t.GoroutineID, st); err != nil {
			return fmt.Errorf("%s: %w", st.Location, err)
		}
	}
	if len(statements) > 0 && !slices.ContainsFunc(statements, mayPrint) {
		return s.clearBreakpoint(t.BreakPoint.ID)
	}
	return nil
}

// perform performs a statement in a goroutine. p.mu must be held.
func (p *Printer) perform(s *server, process Process, goroutine int64, st *statement) (err error) {
	// An error that depends on the values, such as a nil pointer, is printed in their place.
	evaluate := func(expression string) string {
		v, evaluateErr := s.evaluate(goroutine, expression)
		switch {
		case evaluateErr == nil:
			st.valid[expression] = true
			return v.String()
		case isMisspelling(evaluateErr) && !st.valid[expression] && err == nil:
			err = s.explainMisspelling(goroutine, expression, evaluateErr)
		}
		return "(" + evaluateErr.Error() + ")"
	}
	line := Printed{Node: process.Node, Seconds: st.last, Location: st.Location}
	if st.Condition != "" {
		switch result := evaluate(st.Condition); {
		case err != nil || result == "false":
			return err
		case result == "true":
		case !strings.HasPrefix(result, "("):
			return fmt.Errorf("the condition %s is not a boolean, but %s", st.Condition, result)
		case isInvalidCondition(result):
			return fmt.Errorf("invalid condition %s %s", st.Condition, result)
		default:
			line.Expressions = []string{"(if " + st.Condition + ")"}
			line.Values = []string{result}
		}
	}
	for _, expression := range st.Expressions {
		line.Expressions = append(line.Expressions, expression)
		line.Values = append(line.Values, evaluate(expression))
	}
	if line.Node == "" {
		line.Node = strings.Trim(evaluate("sim.Node"), `"`)
	}
	st.printed++
	p.lines = append(p.lines, line)
	return err
}

// isInvalidCondition reports whether the error of a condition lies in its names or types, and not in the
// current values. An earlier evaluation may have skipped the wrong operand.
func isInvalidCondition(message string) bool {
	markers := []string{"could not find symbol", "can not convert", "mismatched types", "can not be applied"}
	return slices.ContainsFunc(markers, func(marker string) bool { return strings.Contains(message, marker) })
}

// Wait waits until all processes have exited. It returns the lines in the order of time, and notes about
// the statements that have printed nothing or not everything. The error is that of an invalid statement.
func (p *Printer) Wait() (lines []Printed, notes []string, err error) {
	p.following.Wait()
	slices.SortStableFunc(p.lines, func(a, b Printed) int {
		if a.Seconds != b.Seconds {
			return cmp.Compare(a.Seconds, b.Seconds)
		}
		return strings.Compare(a.Node, b.Node)
	})
	for _, st := range p.statements {
		switch {
		case !st.found && st.missing != nil:
			p.err = cmp.Or(p.err, fmt.Errorf("%s: %w", st.Location, st.missing))
		case st.reached == 0:
			notes = append(notes, st.Location+" was not reached")
		case st.reached == reachedMax:
			notes = append(notes, fmt.Sprintf("%s has stopped at %.3f s, after %d executions; begin later with -at",
				st.Location, st.last, reachedMax))
		case st.printed == 0:
			notes = append(notes, fmt.Sprintf("%s was reached %d times, but its condition never held",
				st.Location, st.reached))
		}
	}
	return p.lines, notes, p.err
}
