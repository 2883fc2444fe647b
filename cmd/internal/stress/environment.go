package stress

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

// As with `go test`, a test inherits the environment. Only the variables that it uses affect its run, which records
// them for the replay. One that may be secret is recorded by its length, since that alone affects the heap.

var (
	// runtimeNames are the variables that the runtime reads when it starts, so every run uses them.
	runtimeNames = []string{"GODEBUG", "GOMAXPROCS", "GORACE"}
	// publicNames are those that are never secret.
	publicNames = append([]string{"TZ"}, runtimeNames...)
)

// filler replaces each byte of a value that may be secret.
const filler = "*"

// variables holds the values of environment variables by their names.
type variables map[string]string

// parseVariables parses elements of the form NAME=value.
func parseVariables(list []string) variables {
	v := variables{}
	for _, variable := range list {
		if name, value, isSet := strings.Cut(variable, "="); isSet && name != "" {
			v[name] = value
		}
	}
	return v
}

// list reverses parseVariables. The result is sorted.
func (v variables) list() []string {
	return xslices.Map(slices.Sorted(maps.Keys(v)), func(name string) string { return name + "=" + v[name] })
}

// isPublic reports whether a variable, as NAME=value, may be posted.
func isPublic(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.Contains(publicNames, name) || secret.IsPublic(variable)
}

// machineZone returns the name of this machine's time zone. As the value of TZ, it becomes a part of a run.
var machineZone = sync.OnceValue(func() string {
	target, _ := os.Readlink("/etc/localtime") // without that file, the zone is UTC
	if _, zone, found := strings.Cut(target, "zoneinfo/"); found && !strings.HasSuffix(zone, "UTC") {
		return zone
	}
	return "UTC"
})

// inheritedBy returns the variables of a run. Those that it has recorded take precedence over the current ones.
// withheld is runs.GoTest.Withheld. unknown names the variables of which only the length is known.
func inheritedBy(c runs.Config, withheld []string) (inherited variables, unknown []string) {
	current := parseVariables(append([]string{"TZ=" + machineZone()}, os.Environ()...))
	private := parseVariables(withheld)
	inherited = maps.Clone(current)
	if slices.Contains(c.GoTest.Variables, simproc.AllVariables) {
		clear(inherited)
	}
	for _, variable := range c.GoTest.Variables {
		name, value, wasSet := strings.Cut(variable, "=")
		switch {
		case !wasSet || name == "":
			delete(inherited, name)
			continue
		case value == "" || strings.Trim(value, filler) != "":
		case private[name] != "":
			value = private[name]
		case current[name] == "":
			unknown = append(unknown, name)
		case len(current[name]) == len(value) || c.SecondSeed != 0: // an attempt need not repeat a trace
			value = current[name]
		}
		inherited[name] = value
	}
	return inherited, unknown
}

// environment returns the variables that the process has from its start.
func (x execution) environment() []string {
	own := maps.Clone(x.inherited)
	maps.DeleteFunc(own, func(name, _ string) bool { return !slices.Contains(runtimeNames, name) })
	// By default, the race detector sleeps for a real second before the process exits.
	own["GORACE"] = strings.TrimSpace("atexit_sleep_ms=0 " + own["GORACE"])
	if settings, isSet := own["GODEBUG"]; isSet { // the simulation needs synchronous timer channels
		own["GODEBUG"] = strings.ReplaceAll(settings, "asynctimerchan=1", "asynctimerchan=0")
	}
	return append(own.list(), x.env...)
}

// recordVariables sets the variables of a test to those that an execution has used. It returns the ones that its
// output must not show, with their values.
func (x execution) recordVariables(r *record, test *runs.GoTest) (secrets []string) {
	names := slices.Concat(runtimeNames, r.lookedUp)
	if slices.Contains(names, simproc.AllVariables) {
		names = slices.AppendSeq(names, maps.Keys(x.inherited))
	}
	test.Variables, test.Withheld = nil, nil
	for _, name := range xslices.SortedSet(names) {
		value, isSet := x.inherited[name]
		variable := name + "=" + value
		switch {
		case !isSet:
			variable = name
		case !isPublic(variable):
			secrets = append(secrets, variable)
			if secret.WithoutCredentials(variable) == variable {
				test.Withheld = append(test.Withheld, variable)
			}
			variable = name + "=" + strings.Repeat(filler, len(value))
		}
		test.Variables = append(test.Variables, variable)
	}
	return append(secrets, slices.DeleteFunc(slices.Clone(x.env), isPublic)...)
}

// doubtUnknown takes the verdict from a run that has passed with filler in place of a variable that it has asked for.
func (x execution) doubtUnknown(r *record, s *runs.Summary) {
	isUsed := func(name string) bool { return slices.Contains(r.lookedUp, name) }
	if names := xslices.Filter(x.unknown, isUsed); len(names) > 0 {
		x.markInconclusive(s, kindUnknownVariable,
			fmt.Sprintf("the value of %s may be secret, and was not recorded; export it", strings.Join(names, ", ")))
	}
}
