package runs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/secret"
)

// Users post the files of a run, so those files omit the configuration of the system. PrivateFile
// holds the part of it that a replay on the same machine needs.

// The options that hold lists of a server's configuration.
const (
	// argumentsOption holds arguments.
	argumentsOption = "args"
	// settingsOption holds pairs of the form name=value.
	settingsOption = "set"
	// variablesOption holds the environment variables of a Go test.
	variablesOption = "env"
)

// privateVersion is the version of the format of PrivateFile.
const privateVersion = 1

// private is the content of a PrivateFile. Values from the environment appear as their references.
type private struct {
	Version int `json:"version"`
	// Build is Summary.Build, with its setup.
	Build Build `json:"build,omitzero"`
	// Options holds the options that the other files do not have in full.
	Options []privateOption `json:"options,omitempty"`
	// Variables is GoTest.Withheld.
	Variables []string `json:"variables,omitempty"`
}

// privateOption is an option with its real value, and the result of PublicOption.
type privateOption struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Public string `json:"public"`
}

// PublicOption returns the value of an option as the files of a run have it: with "***" in place of
// the values of a server's arguments, and of settings that are credentials.
func PublicOption(name, value string) string {
	switch {
	case secret.IsSetting(name, value):
		return secret.Hidden
	case name == argumentsOption || name == variablesOption:
		args := secret.Fields(value)
		if public := secret.Withhold(args); !slices.Equal(public, args) {
			return strings.Join(public, " ")
		}
	case name == settingsOption:
		for _, pair := range secret.Items(value) {
			if setting, choice, _ := strings.Cut(pair, "="); secret.IsSetting(setting, choice) {
				value = strings.ReplaceAll(value, pair, setting+"="+secret.Hidden)
			}
		}
	}
	return value
}

// Public returns c as it may be posted; see PublicOption. It omits the settings and the rules that
// have secrets, which a replay then takes from the system's file.
func (c Config) Public() Config {
	c.Options = maps.Clone(c.Options)
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		c.Options[name] = PublicOption(name, c.Options[name])
	}
	c.Settings = publicSettings(c.Settings)
	if !reflect.DeepEqual(secret.Value(c.Known), c.Known) {
		c.Known = nil
	}
	return c
}

// publicSettings returns the settings that are not credentials.
func publicSettings(settings map[string]string) map[string]string {
	settings = maps.Clone(settings)
	maps.DeleteFunc(settings, secret.IsSetting)
	return settings
}

// MarshalJSON implements json.Marshaler. Wherever a summary is written, it lacks the setup of its
// build, and has the public form of its configuration.
func (s Summary) MarshalJSON() ([]byte, error) {
	type fields Summary // without this method
	s = secret.Value(s)
	s.Build.Setup = nil
	s.Build = secret.Value(s.Build)
	s.Config = s.Config.Public()
	s.Settings = publicSettings(s.Settings)
	var text bytes.Buffer
	err := WriteJSON(&text, fields(s))
	return text.Bytes(), err
}

// writePrivate replaces the PrivateFile in dir, if the JSON of s omits anything that belongs there.
func writePrivate(dir string, s *Summary) error {
	p := private{Version: privateVersion, Build: s.Build}
	for _, name := range slices.Sorted(maps.Keys(s.Config.Options)) {
		value := s.Config.Options[name]
		if public := PublicOption(name, value); public != value {
			p.Options = append(p.Options, privateOption{Name: name, Value: value, Public: public})
		}
	}
	if test := s.Config.GoTest; test != nil {
		p.Variables = test.Withheld
	}
	if len(p.Build.Setup) == 0 && len(p.Options) == 0 && len(p.Variables) == 0 {
		return nil
	}
	return replaceFile(filepath.Join(dir, PrivateFile), 0o600, func(w io.Writer) error { return WriteJSON(w, p) })
}

// readPrivate reads the PrivateFile in dir. The result is zero if the file is missing or belongs to
// another user. Every error is a usage error.
func readPrivate(dir string) (p private, err error) {
	file := filepath.Join(dir, PrivateFile)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return p, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	if err == nil && p.Version != privateVersion {
		err = fmt.Errorf("unsupported version %d, want %d", p.Version, privateVersion)
	}
	if err != nil {
		return private{}, Usagef("%s: %v; remove the file to replay the run without it", file, err)
	}
	return p, nil
}

// restoreOptions replaces the public values of options with the real ones.
func (p private) restoreOptions(options map[string]string) {
	for _, o := range p.Options {
		if options[o.Name] == o.Public {
			options[o.Name] = o.Value
		}
	}
}

// RestoreOptions reverses PublicOption in the options of a file in dir, if dir has a PrivateFile.
// Every error is a usage error.
func RestoreOptions(dir string, all ...map[string]string) error {
	p, err := readPrivate(dir)
	for _, options := range all {
		p.restoreOptions(options)
	}
	return err
}

// ReadWithheld returns GoTest.Withheld of the run in dir. Every error is a usage error.
func ReadWithheld(dir string) ([]string, error) {
	p, err := readPrivate(dir)
	return p.Variables, err
}

// restorePrivate completes a summary from the PrivateFile in dir, if there is one.
func (s *Summary) restorePrivate(dir string) error {
	p, err := readPrivate(dir)
	p.restoreOptions(s.Config.Options)
	if test := s.Config.GoTest; test != nil {
		test.Withheld = p.Variables
	}
	if p.Build.SameAs(s.Build) {
		s.Build.Files = p.Build.Files
		s.Build.Setup = p.Build.Setup
	}
	return err
}

// maskUsage masks the secrets in a usage error of a run, which may quote a server that does not
// start. It returns any other error as it is.
func maskUsage(err error) error {
	if IsUsage(err) && secret.Text(err.Error()) != err.Error() {
		return Usagef("%s", secret.Text(err.Error()))
	}
	return err
}

// maskReport returns the data of a report without secrets.
func maskReport(d report.Data) report.Data {
	masked := secret.Value(d)
	for i, v := range d.Violations {
		if !reflect.DeepEqual(v.Ops, masked.Violations[i].Ops) {
			masked.Violations[i].Picture = nil // it has been rendered from the original operations
		}
	}
	return masked
}

// maskedOperations is a history without secrets.
type maskedOperations struct{ checker.Operations }

// At implements checker.Operations.
func (h maskedOperations) At(index int, buf *checker.OpBuffer) *checker.Op {
	return secret.Value(h.Operations.At(index, buf))
}
