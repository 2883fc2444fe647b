package spec

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/secret"
	"ordeal/servers"
)

// setting describes a setting of the server or of a service that each seed chooses.
type setting struct {
	// Values lists the choices, which are equally likely. A choice is a value, a range of positive
	// integers or durations such as 5..5000 or 1ms..2s, or `default`, which passes nothing to the
	// server. Within a range, each order of magnitude is equally likely. Put the server's default
	// first.
	//
	// Example: [default, 5..5000]
	Values list `yaml:"values" jsonschema:"required"`
	// Flag is the server's flag for the setting, which Ordeal appends to `start` as FLAG=VALUE. If
	// the flag was renamed between versions, list all its names. Ordeal uses the first one that
	// `$BIN --help` mentions, and skips the setting if there is none.
	//
	// Example: [--snapshot-count, --snapshots]
	Flag list `yaml:"flag"`
	// Constant names an integer or a duration that is fixed in the server's Go source, as
	// PACKAGE.NAME TYPE. Ordeal makes it adjustable in its own build, without changing your files.
	// PACKAGE.STRUCT.FIELD TYPE names the value of a field in all literals of a struct type. The key
	// needs `build`, and is used only if the executable has none of the names in `flag`.
	//
	// Example: wal.segmentSize int64
	Constant string `yaml:"constant"`
	// Needs is a text that the executable contains only in versions that have the setting, such as
	// the name of an option in a configuration file. Ordeal skips the setting for other versions.
	//
	// Example: snapshot_interval
	Needs string `yaml:"needs"`
	// Changeable lets the fault `reconfigure` restart nodes with another value. Set it only if the
	// server keeps all its guarantees then, even after a crash, and while the values of its nodes differ.
	// A value that -set has pinned never changes.
	//
	// Example: true
	Changeable bool `yaml:"changeable"`
	// ChangeTo lists the choices for those changes, for a server that allows only some of them.
	//
	// Default: the choices in `values`
	// Example: [aes, chacha]
	ChangeTo list `yaml:"change_to"`
	// ChangeTogether is for a changeable setting on which all nodes must agree. It then changes only
	// while all of them are down.
	//
	// Example: true
	ChangeTogether bool `yaml:"change_together"`

	// service is the name of the service that has the setting, or servers.Server.
	service string
}

// UnmarshalYAML implements yaml.Unmarshaler. A list or a string is short for only the values.
func (s *setting) UnmarshalYAML(node *yaml.Node) error {
	type keys setting // without this method, which would otherwise recurse
	if node.Kind != yaml.MappingNode {
		return node.Decode(&s.Values)
	}
	return decode(node, (*keys)(s))
}

// constantPattern matches setting.Constant.
var constantPattern = regexp.MustCompile(`^(\w+)\.(\w+(?:\.\w+)?) +([\w.]+)$`)

// constantVariable returns the environment variable that holds the value of a setting's constant.
// The executable contains this name only if the build has found the constant.
func constantVariable(setting string) string {
	return "ORDEAL_" + strings.ToUpper(setting) + "_SETTING"
}

// parseSettings validates the key settings of the server and the services, and sets a.settings.
func (a loader) parseSettings(root *yaml.Node, m *mistakes) {
	a.settings = map[string]setting{}
	for _, owner := range a.serviceNames() {
		declared := a.service(owner).Settings
		for _, name := range slices.Sorted(maps.Keys(declared)) {
			at := child(child(mappingOf(owner, root), "settings"), name)
			_, isTaken := a.settings[name]
			m.require(!isTaken, at, "setting %s is declared twice: rename one, or use $%s in both places",
				name, strings.ToUpper(name))
			s := declared[name]
			s.service = owner
			a.settings[name] = s
			err := a.parseSetting(name, s)
			m.require(err == nil, at, "setting %s: %v", name, err)
		}
	}
}

// parseSetting validates a setting, and adds its constant, if any, to the program of its service.
//
// A setting must be able to reach the server: through a flag, a constant, or a template that uses
// its variable.
func (a loader) parseSetting(name string, s setting) error {
	variable := strings.ToUpper(name)
	_, isService := a.file.Services[name]
	program := a.programOf(s.service)
	inspectsExecutable := s.Flag != nil || s.Needs != ""
	constant := constantPattern.FindStringSubmatch(s.Constant)
	switch {
	case !isValidName(name) || isService:
		return errors.New("want lower-case letters, digits and _, " +
			"other than the name of a node, service or variable")
	case len(s.Values) == 0:
		return errors.New("want values, such as [default, 5..5000]")
	case !s.Changeable && (s.ChangeTo != nil || s.ChangeTogether):
		return errors.New("change_to and change_together require changeable: true")
	case s.Changeable && s.service != servers.Server && a.service(s.service).Faults != allFaults:
		return errors.New("changeable requires a service with faults: all")
	case inspectsExecutable && !a.service(program).hasExecutable():
		return errors.New("flag and needs require build or bin")
	case s.Constant != "" && (constant == nil || a.service(program).Build == nil):
		return errors.New("constant requires build, and the form PACKAGE.NAME TYPE, such as wal.segmentSize int64")
	case constant != nil:
		server := a.programs[program]
		server.Constants = append(server.Constants, servers.Constant{
			Package: constant[1],
			Name:    constant[2],
			Type:    constant[3],
			Env:     constantVariable(name),
		})
		a.programs[program] = server
	case s.Flag == nil && !a.usesVariable(variable):
		return errors.New("unused: add a flag, or use $" + variable)
	}

	var errs []error
	// Sampling at an arbitrary position validates the syntax of each choice.
	for _, choice := range slices.Concat(s.Values, s.ChangeTo) {
		_, err := servers.Sample(choice, 0)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// usesVariable reports whether the text of the file or of its protocol's defaults refers to a
// variable, even if only in a comment.
func (a loader) usesVariable(variable string) bool {
	use := usePattern(variable)
	return slices.ContainsFunc(a.lines, use.MatchString) || use.MatchString(a.protocol.defaults)
}

// helpTimeout bounds the time that an executable takes to print its help or its version.
const helpTimeout = 10 * time.Second

// Tunables implements servers.Tuner. It inspects the executable instead of comparing versions, so
// it also works for a commit and for -bin. An executable that cannot be run has no settings.
//
// The result has an entry for every setting, sorted by service and name. Missing is set in those that
// the executable lacks.
func (a *Adapter) Tunables(settings servers.Settings) (all []servers.Tunable) {
	for _, service := range a.serviceNames() {
		all = append(all, a.tunablesOf(service, settings)...)
	}
	return all
}

// tunablesOf returns the settings of one service, or of the server.
func (a *Adapter) tunablesOf(service string, settings servers.Settings) (all []servers.Tunable) {
	bin, _ := a.newScope(&servers.Node{Service: service, Settings: settings}).bin() // parseSettings has checked it
	// The executable is run only if a setting has a flag, and at most once.
	help := sync.OnceValue(func() []byte {
		ctx, cancel := context.WithTimeout(context.Background(), helpTimeout)
		defer cancel()
		cmd := exec.CommandContext(ctx, bin, "--help")
		cmd.WaitDelay = time.Second
		text, _ := cmd.CombinedOutput() // many programs fail after printing their help
		return text
	})
	content := mapExecutable(bin)
	defer func() { _ = syscall.Munmap(content) }() // fails if nothing is mapped

	for _, name := range slices.Sorted(maps.Keys(a.service(service).Settings)) {
		s := a.settings[name]
		t := servers.Tunable{
			Name:           name,
			Choices:        s.Values,
			Service:        service,
			Changeable:     s.Changeable,
			ChangeTo:       s.ChangeTo,
			ChangeTogether: s.ChangeTogether,
		}
		isMentioned := func(flag string) bool {
			word := regexp.QuoteMeta(strings.TrimLeft(flag, "-"))
			// Match the flag as a whole word, with one dash or two.
			return regexp.MustCompile(`(^|[^\w-])--?` + word + `([^\w-]|$)`).Match(help())
		}
		i := slices.IndexFunc(s.Flag, isMentioned)
		switch {
		case i >= 0:
			t.Flag = s.Flag[i]
		case s.Constant != "" && !bytes.Contains(content, []byte(constantVariable(name))):
			t.Missing = bin + " lacks an adjustable constant " + s.Constant +
				"; Ordeal must build it from source that declares the constant, and can use a variable in its place"
		case s.Constant == "" && s.Flag != nil:
			t.Missing = "the output of " + bin + " --help does not mention " + strings.Join(s.Flag, " or ")
		}
		if s.Needs != "" && !bytes.Contains(content, []byte(s.Needs)) {
			t.Missing = bin + " does not contain " + s.Needs
		}
		all = append(all, t)
	}
	return all
}

// mapExecutable maps a program into memory, because reading it would add 0.1 s to every command. It
// returns nil on errors; the start of a node reports a missing executable. The caller must unmap
// the result.
func mapExecutable(bin string) (content []byte) {
	path, _ := exec.LookPath(bin) // after an error, the path is "" and Open fails
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil {
		content, _ = syscall.Mmap(int(f.Fd()), 0, int(info.Size()), syscall.PROT_READ, syscall.MAP_PRIVATE)
	}
	return content
}

// constants returns the environment variables that set the constants of the node's service. A
// constant whose value is the default gets no variable.
func (s scope) constants() (env []string) {
	for _, name := range slices.Sorted(maps.Keys(s.serviceOf(s.node).Settings)) {
		value, _ := s.setting(strings.ToUpper(name))
		if value != "" && s.settings[name].Constant != "" {
			env = append(env, constantVariable(name)+"="+value)
		}
	}
	return env
}

// serviceFlags returns the arguments that pass the settings of a service to its node.
func (s scope) serviceFlags() (args []string) {
	for _, t := range s.node.Settings.Tunables {
		value := s.node.Settings.Values[t.Name]
		if t.Service == s.node.Service && t.Flag != "" && value != servers.Default {
			args = append(args, t.Flag+"="+secret.Expand(value))
		}
	}
	return args
}

// setting returns the value of the variable of a setting, and whether there is such a setting. The
// value is "" for servers.Default. Outside of a run, it is the setting's first choice. The
// parameters of an operation count as settings.
func (s scope) setting(variable string) (string, bool) {
	if value, ok := s.parameters[variable]; ok {
		return secret.Expand(value), true
	}
	name := strings.ToLower(variable)
	declared, ok := s.settings[name]
	if variable != strings.ToUpper(name) {
		return "", false
	}
	if !ok {
		return s.previousSetting(variable)
	}
	value, chosen := s.node.Setting(name)
	if !chosen {
		value, _ = servers.Sample(declared.Values[0], 0) // parseSettings has checked it
		value = secret.Expand(value)
	}
	if value == servers.Default {
		return "", true
	}
	return value, true
}

// previousPrefix starts the variable that holds the value of a changeable setting before its latest change.
const previousPrefix = "PREVIOUS_"

// previousSetting is like setting, for a variable that starts with previousPrefix. The value is also ""
// until the setting has changed.
func (s scope) previousSetting(variable string) (string, bool) {
	upper, hasPrefix := strings.CutPrefix(variable, previousPrefix)
	name := strings.ToLower(upper)
	if !hasPrefix || !s.settings[name].Changeable {
		return "", false
	}
	value, _ := s.node.PreviousSetting(name)
	if value == servers.Default {
		return "", true
	}
	return value, true
}

// usesChangedSetting reports whether a template uses a setting that a fault has changed on node n.
func (a *Adapter) usesChangedSetting(n *servers.Node, t template) bool {
	for name := range a.settings {
		variable := strings.ToUpper(name)
		_, changed := n.PreviousSetting(name)
		if changed && (refersTo(variable, []template{t}) || refersTo(previousPrefix+variable, []template{t})) {
			return true
		}
	}
	return false
}
