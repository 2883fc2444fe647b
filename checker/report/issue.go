package report

import (
	"fmt"
	"regexp"
	"strings"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
)

// issueStackLinesMax bounds the lines of a stack trace in an issue.
const issueStackLinesMax = 30

// issueSettingsMax is the number of settings beyond which an issue folds them away.
const issueSettingsMax = 15

// Reproduction explains how to repeat a run on another machine.
type Reproduction struct {
	// Seed is a command that needs no file, or "" if flags do not determine the run.
	Seed string
	// Replay is the command that repeats the run whose summary is in the working directory, or "".
	Replay string
	// Summary is the path of that summary, relative to the issue.
	Summary string
	// Options lists the system's flags that differ from their defaults, each as name=value.
	Options []string
	// Build identifies the version of Ordeal, or is "".
	Build string
	// RealTime is set if the seed does not determine the timing.
	RealTime bool
	// Dir is the run's directory, or "". An issue never shows it.
	Dir string
}

// Issue returns a bug report in Markdown, for a maintainer who has no other file of the run. It
// has no path of this machine. Issue returns d.Issue if that is set, and "" unless the verdict is
// FAIL.
func Issue(d Data) string {
	if d.Verdict != checker.FAIL || d.Issue != "" {
		return d.Issue
	}
	if len(d.Violations) == 0 {
		d.Violations = []checker.Violation{{Check: "failure", Message: strings.Join(d.Reasons, "; ")}}
	}
	w := &issueWriter{d: &d, v: &d.Violations[0], explanation: newExplanation(&d)}
	w.hideCommandPaths()
	w.writeSummary()
	w.writeSetup()
	w.writeSteps()
	w.writeOutput()
	w.writeReproduction()
	text := strings.ToValidUTF8(w.paths.hide(strings.Join(w.blocks, "\n\n")), "�")
	return phrase.EscapeControls(text) + "\n"
}

// issueWriter builds the issue for the violation v in d.
type issueWriter struct {
	d           *Data
	v           *checker.Violation
	explanation *explanation
	// blocks holds the headings, paragraphs and lists so far.
	blocks []string
	paths  pathHider
	// files lists the local files and directories that the commands name.
	files []string
}

// hideCommandPaths makes the commands and the options independent of this machine, and prepares
// w.paths to hide their directories elsewhere.
func (w *issueWriter) hideCommandPaths() {
	r := &w.d.Reproduction
	local := []string{r.Dir}
	hider := newPathHider(local)
	portable := func(command string) string {
		command, files, dirs := hider.portableCommand(command)
		w.files = append(w.files, files...)
		local = append(local, dirs...)
		return command
	}
	r.Seed = portable(r.Seed)
	r.Replay = portable(r.Replay)
	r.Options = xslices.Map(r.Options, portable)
	w.paths = newPathHider(local)
}

// add appends a block.
func (w *issueWriter) add(format string, args ...any) {
	w.blocks = append(w.blocks, fmt.Sprintf(format, args...))
}

// addCode appends a block of preformatted lines.
func (w *issueWriter) addCode(lines ...string) {
	text := strings.Join(lines, "\n")
	fence := fenceFor(text, "```")
	w.add("%s\n%s\n%s", fence, text, fence)
}

// writeSummary writes the title, and the observed and the expected result.
func (w *issueWriter) writeSummary() {
	title := clip(w.v.Name())
	if w.d.System != "" {
		title = w.d.System + ": " + title
	}
	w.add("# %s", prose(title))

	text := observed(w.v)
	if len(w.v.Ops) > 0 && !strings.Contains(w.v.Title(), w.v.Detail()) {
		text += ". In detail: " + clip(w.v.Detail())
	}
	w.add("**Observed:** %s", prose(text))
	if s := w.explanation; s.Expected != "" {
		w.add("**Expected:** %s", prose(s.Expected))
	}
	if s := w.explanation; s.Guarantee != "" {
		w.add("**%s:** %s", s.GuaranteeLabel(), prose(s.Guarantee))
	}
	if s := w.explanation; s.Failed != "" {
		w.add("**Concerns:** %s", prose(s.Failed))
	}
	for _, k := range w.d.Known {
		w.add("**%s:** %s", k.Label(), oneLine(prose(k.Name+". "+k.Note)+" "+k.Link))
	}
}

// writeSetup writes the system and its settings.
func (w *issueWriter) writeSetup() {
	d := w.d
	var lines []string
	item := func(name string, values ...string) {
		if text := strings.Join(values, ", "); text != "" {
			lines = append(lines, "- "+name+": "+text)
		}
	}
	isChanged := func(setting string) bool { return !strings.HasSuffix(setting, "=default") }
	item("System", prose(d.System))
	item("History", prose(d.Source))
	item("Nodes", xslices.Map(d.Nodes, func(n Node) string { return prose(n.Name) })...)
	settings := xslices.Select(d.Settings, isChanged, code)
	if len(settings) <= issueSettingsMax {
		item("Settings (others are defaults)", settings...)
	}
	item("Workload", prose(d.Workload))
	item("Test options", xslices.Map(d.Reproduction.Options, code)...)
	w.add("## Setup")
	w.add("%s", strings.Join(lines, "\n"))
	if len(settings) > issueSettingsMax {
		w.add("<details><summary>%d settings differ from their defaults</summary>", len(settings))
		w.add("%s", strings.Join(settings, ", "))
		w.add("</details>")
	}
}

// writeSteps writes the numbered steps.
func (w *issueWriter) writeSteps() {
	w.add("## Steps")
	w.add("%s", strings.Join(xslices.Map(w.explanation.Steps, formatStep), "\n"))
	if w.explanation.Race != "" {
		w.add("The failure depends on %s.", prose(w.explanation.Race))
	}
	if len(w.explanation.Scope) > 0 {
		w.add("%s", strings.Join(w.explanation.Scope, " "))
	}
	for _, warning := range w.d.Warnings {
		w.add("Note: %s", prose(clip(warning)))
	}
}

// formatStep formats a step as an item of a numbered list.
func formatStep(s reportStep) string {
	var text string
	var details []string
	switch s.Kind {
	case stepRequest:
		text = prose(s.Actor) + ": " + code(s.Code)
		label := "response: "
		if s.Wrong {
			label = "**WRONG response:** "
		}
		details = append(details, label+code(s.Result))
	case stepFault:
		text = strings.TrimSuffix("**Fault** "+code(s.Code)+": "+prose(s.Text), ": ")
		if s.Actor != "" {
			text = prose(s.Actor) + ": " + text
		}
		if s.Result != "" {
			details = append(details, "effect: "+prose(s.Result))
		}
	case stepAction:
		text = prose(s.Text)
		if s.Actor != "" {
			text = prose(s.Actor) + ": " + text
		}
		if s.Result != "" {
			details = append(details, "result: "+prose(s.Result))
		}
	case stepPlan:
		text = strings.TrimSuffix("**Plan** "+code(s.Code)+": "+prose(s.Text), ": ")
	case stepInvariant:
		text = "**Invariant violated:** " + prose(s.Text)
	case stepFailure:
		text = "**FAILURE:** " + prose(s.Text)
	default:
		text = prose(s.Text)
	}
	if when := strings.Trim(s.When()+", "+s.During, ", "); when != "" {
		text = "(" + when + ") " + text
	}
	if s.Reason != "" {
		details = append(details, prose(s.Reason))
	}
	marker := fmt.Sprintf("%d. ", s.Number)
	for _, detail := range append(details, xslices.Map(s.Notes, prose)...) {
		text += "\n" + strings.Repeat(" ", len(marker)) + "- " + detail
	}
	return marker + text
}

// writeOutput writes the stack trace and the relevant log lines.
func (w *issueWriter) writeOutput() {
	shorten := func(line string) string { return clip(w.paths.hide(line)) }
	if w.v.Stack != "" {
		lines := strings.Split(strings.TrimSpace(withoutRecovery(w.v.Stack)), "\n")
		if more := len(lines) - issueStackLinesMax; more > 0 {
			lines = append(lines[:issueStackLinesMax], "… and "+phrase.Plural(more, "more line"))
		}
		w.add("## Last output")
		w.addCode(xslices.Map(lines, shorten)...)
	}
	if lines := append(w.d.Code(), w.d.Locations()...); len(lines) > 0 {
		w.add("## Where the code was")
		w.addCode(lines...)
	}
	if rows := logsAround(w.d, w.v); len(rows) > 0 {
		w.add("## Selected log lines")
		w.addCode(xslices.Map(rows, func(r logRow) string {
			return shorten(oneLine(strings.Join([]string{r.At, r.Node, r.Region, r.Level, r.Text, r.Fields}, " ")))
		})...)
	}
}

// withoutRecovery removes the frames above the last panic from a stack that was taken while
// recovering from it. They would fill the lines that an issue has for the cause.
func withoutRecovery(stack string) string {
	first := strings.Index(stack, "\nruntime/debug.Stack(")
	last := strings.LastIndex(stack, "\npanic(")
	if first < 0 || last < first {
		return stack
	}
	return stack[:first] + stack[last:]
}

// writeReproduction writes the commands that repeat the run.
func (w *issueWriter) writeReproduction() {
	r := w.d.Reproduction
	if r.Seed == "" && r.Replay == "" {
		return
	}
	w.add("## Reproduce")
	tool := strings.TrimSpace("Ordeal " + r.Build)
	if r.RealTime {
		w.add("Found by %s in real time. The timing varies, so it may take several attempts.", tool)
	} else {
		w.add("Found by %s in a deterministic simulation, which the same build repeats exactly.", tool)
	}
	if w.d.Divergence != "" {
		w.add("Warning: %s", prose(w.d.Divergence))
	}
	if r.Seed != "" {
		w.add("To repeat the whole run from its seed:")
		w.addCode(r.Seed)
	}
	if r.Replay != "" {
		w.add("To replay the steps above, save %s (attach it to this issue) in a directory, and run there:",
			code(r.Summary))
		w.addCode(r.Replay)
	}
	if strings.Contains(strings.Join(r.Options, " "), secret.Hidden) {
		w.add("In the test options, %s stands for a value that may be secret. Give that flag with your own values.",
			code(secret.Hidden))
	}
	if len(w.files) > 0 {
		files := xslices.Join(xslices.SortedSet(w.files), ", ", code)
		w.add("The working directory needs a copy of the reporter's %s.", files)
	}
}

// markup matches what Markdown would interpret within a line. An underscore within a word is plain,
// and so is a backslash before a letter or a digit.
var markup = regexp.MustCompile(`[\x60*<~$]|\\\B|\b_|\]\(|&#?\w+;`)

// reference matches what GitHub would turn into a link to a user or an issue, despite a backslash.
var reference = regexp.MustCompile(`\B@\w[\w/-]*|(\b[\w.-]+/[\w.-]+|\B)#\d+\b|\bGH-\d+\b`)

// prose returns text as one line of Markdown without markup.
func prose(text string) string {
	text = oneLine(text)
	var out strings.Builder
	end := 0
	for _, at := range reference.FindAllStringIndex(text, -1) {
		out.WriteString(markup.ReplaceAllString(text[end:at[0]], `\$0`))
		out.WriteString(code(text[at[0]:at[1]]))
		end = at[1]
	}
	return out.String() + markup.ReplaceAllString(text[end:], `\$0`)
}

// code returns text as a code span on one line.
func code(text string) string {
	text = strings.NewReplacer("\n", " ", "\r", " ").Replace(text)
	fence := fenceFor(text, "`")
	if len(fence) > 1 {
		text = " " + text + " "
	}
	return fence + text + fence
}

// fenceFor extends a run of backticks until text does not contain it.
func fenceFor(text, fence string) string {
	for strings.Contains(text, fence) {
		fence += "`"
	}
	return fence
}
