package cli

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// helpIndent is the column at which the description of each flag or command starts.
const helpIndent = 26

// FlagGroup is a section of a command's full help.
type FlagGroup struct {
	// Title is the heading of the section.
	Title string
	// Names lists its flags, without dashes.
	Names []string
}

// FlagList describes the flags that a command accepts, for its help and its error messages.
type FlagList struct {
	// FlagSet defines the flags. It may have others, which the command rejects.
	FlagSet *flag.FlagSet
	// Groups holds the accepted flags, in the order of the full help.
	Groups []FlagGroup
	// Short names those of them that the short help shows. If it is nil, the short help has all.
	Short []string
	// Hidden names those of them that no help shows, and that are never suggested.
	Hidden []string
}

// Names returns the accepted flags, in the order of the full help.
func (l FlagList) Names() (names []string) {
	for _, g := range l.Groups {
		names = append(names, g.Names...)
	}
	return names
}

// Visible returns the list without its hidden flags.
func (l FlagList) Visible() FlagList {
	l.Groups = withoutFlags(l.Groups, l.Hidden)
	return l
}

// withoutFlags returns a copy of the groups without the named flags.
func withoutFlags(groups []FlagGroup, names []string) []FlagGroup {
	return xslices.Map(groups, func(g FlagGroup) FlagGroup {
		g.Names = xslices.Filter(g.Names, func(name string) bool { return !slices.Contains(names, name) })
		return g
	})
}

// Help returns the sections of the full or the short help that describe the flags. Each begins with
// an empty line. fullHelp is the command that prints the full help, to which the short one refers.
func (l FlagList) Help(full bool, fullHelp string) string {
	l = l.Visible()
	all := l.Names()
	shown := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return !full && l.Short != nil && !slices.Contains(l.Short, name)
	})
	if len(shown) < len(all) {
		return l.section(FlagGroup{Title: "Common flags", Names: shown}) +
			fmt.Sprintf("\n`%s` describes all %d flags.\n", fullHelp, len(all))
	}
	var text strings.Builder
	for _, g := range l.Groups {
		text.WriteString(l.section(g))
	}
	return text.String()
}

// section returns the help for a group, or "" if it is empty. It omits defaults that are zero.
func (l FlagList) section(g FlagGroup) string {
	if len(g.Names) == 0 {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, "\n%s:\n", g.Title)
	for _, name := range g.Names {
		f := l.FlagSet.Lookup(name)
		kind, usage := flag.UnquoteUsage(f)
		isZero := slices.Contains([]string{"", "0", "0s", "false"}, f.DefValue)
		if !isZero && !strings.Contains(usage, "; the default is ") {
			usage += " (default " + f.DefValue + ")"
		}
		text.WriteString(HelpRow("-"+name+" "+kind, usage))
	}
	return text.String()
}

// HelpRow returns the lines of a help that describe one flag or command, in two columns.
func HelpRow(term, description string) string {
	term = "  " + strings.TrimSpace(term)
	if len(term)+2 > helpIndent {
		term += "\n" + strings.Repeat(" ", helpIndent)
	}
	return fmt.Sprintf("%-*s%s\n", helpIndent, term, search.Wrap(description, search.LineWidth-helpIndent, helpIndent))
}

// undefinedFlag is the prefix of a parser's error for an unknown flag.
const undefinedFlag = "flag provided but not defined: "

// invalidValue matches the prefix of a parser's error for an invalid value.
var invalidValue = regexp.MustCompile(`^invalid value "(.*?)" for flag -(\S+): `)

// UsageError turns an error in the words of package flag into a usage error of one line.
func (l FlagList) UsageError(err error) error {
	name, isUnknown := strings.CutPrefix(err.Error(), undefinedFlag)
	if !isUnknown {
		return runs.Usagef("%w", errors.New(invalidValue.ReplaceAllString(err.Error(), "-$2=$1: ")))
	}
	valid := xslices.Map(append(l.Visible().Names(), "h"), func(known string) string { return "-" + known })
	slices.Sort(valid)
	return runs.Usagef("unknown flag %s %s", name, phrase.Suggest(name, valid))
}

// commonFlags lists the flags of every Command.
var commonFlags = []FlagGroup{
	{
		Title: "Runs",
		Names: []string{"workload", "nemesis", "seed", "seeds", "duration", "clients"},
	},
	{
		Title: "Search and shrinking",
		Names: []string{"until-fail", "for", "known", "base", "cases", "shrink", "repeat"},
	},
	{
		Title: "Output",
		Names: []string{"out", "keep", "v", "json", "junit"},
	},
	{
		Title: "Advanced",
		Names: []string{"schedule", "checks", "rate", "consistency"},
	},
}

// shortFlags is the default of Command.ShortHelp.
var shortFlags = []string{"workload", "nemesis", "seed", "seeds", "duration", "until-fail", "for", "out", "v"}

// replayFlags lists the common flags that apply to a replay.
var replayFlags = []string{"shrink", "repeat", "for", "v", "json"}

// FlagList returns the flags that the command accepts: the common ones, those of the system and
// those of the command. It must be called before the flags are parsed.
func (cmd *Command) FlagList() FlagList {
	own := FlagsExcept(cmd.FlagSet, slices.Concat(commonExcept(), cmd.options)...)
	groups := append(slices.Clone(commonFlags),
		FlagGroup{Title: "The system", Names: cmd.options},
		FlagGroup{Title: "This command", Names: own})
	groups = withoutFlags(groups, cmd.Unlisted)
	if !cmd.Wall { // only a replay repeats simulated runs
		groups = withoutFlags(groups, []string{"repeat"})
	}
	return FlagList{FlagSet: cmd.FlagSet, Groups: groups, Short: cmd.ShortHelp}
}

// ReplayFlagList returns the flags that a replay accepts. The system's flags replace recorded
// values.
func (cmd *Command) ReplayFlagList() FlagList {
	cmd.defineInspectFlags(observingFlags)
	groups := []FlagGroup{
		{Title: "Flags", Names: slices.Concat(replayFlags, observingFlags)},
		{Title: "Changes to the system", Names: cmd.options},
	}
	return FlagList{FlagSet: cmd.FlagSet, Groups: withoutFlags(groups, cmd.Unlisted)}
}
