package cases

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Version is the version of the format of a case's file, and of the meaning of its attempts. Read
// refuses all others, because their rates were measured with other attempts.
const Version = 5

// file is the content of a case's file. The file is YAML, but the types of calls and knobs have only JSON
// names, so both directions pass through JSON.
type file struct {
	Version           int            `json:"version"`
	Program           string         `json:"program,omitempty"`
	RealTime          bool           `json:"real_time,omitempty"`
	Failure           FailureID      `json:"failure"`
	Check             Check          `json:"check,omitzero"`
	Rate              Rate           `json:"rate"`
	RateWithoutFaults Rate           `json:"rate_without_faults,omitzero"`
	Effort            duration       `json:"effort"`
	Run               run            `json:"run"`
	Whole             bool           `json:"whole,omitempty"`
	Plan              string         `json:"plan"`
	Calls             *[]call        `json:"calls,omitempty"`
	Needs             []string       `json:"needs,omitempty"`
	Doubtful          []string       `json:"doubtful,omitempty"`
	Also              []string       `json:"also,omitempty"`
	Untested          []string       `json:"untested,omitempty"`
	Terms             *harness.Terms `json:"terms,omitempty"`
	Recorded          []Recorded     `json:"recorded,omitempty"`
	// Checksum covers all other values, but neither comments nor the layout. It protects the rate, which
	// would be wrong for a case that has been cut off or edited.
	Checksum string `json:"checksum,omitempty"`
}

// run holds the fields of a harness.Config that a case has.
type run struct {
	Workload     string            `json:"workload"`
	GoTest       *harness.GoTest   `json:"go_test,omitempty"`
	Companions   []string          `json:"with,omitempty"`
	Seed         uint64            `json:"seed"`
	Nemesis      string            `json:"nemesis"`
	Duration     duration          `json:"duration"`
	Clients      int               `json:"clients"`
	Knobs        workloads.Knobs   `json:"knobs,omitzero"`
	Bursts       bool              `json:"bursts,omitempty"`
	Reads        checker.Reads     `json:"reads,omitempty"`
	Consistency  string            `json:"consistency,omitempty"`
	Checks       string            `json:"checks,omitempty"`
	Unhealed     bool              `json:"no_heal,omitempty"`
	LastStage    string            `json:"last_stage,omitempty"`
	StartTimeout duration          `json:"start_timeout,omitempty"`
	Election     duration          `json:"election,omitempty"`
	Options      map[string]string `json:"options,omitempty"`
	Settings     map[string]string `json:"settings,omitempty"`
	Refuted      []string          `json:"refuted,omitempty"`
}

// call is a line of a script, with readable times.
type call struct {
	At duration `json:"at"`
	workloads.Line
	Timeout duration `json:"timeout,omitempty"`
	// These fields are always nil. They hide those of Line.
	HiddenAt      *struct{} `json:"at_ns,omitempty"`
	HiddenTimeout *struct{} `json:"timeout_ns,omitempty"`
}

// duration is a time.Duration whose text is like "1.5s".
type duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	*d = duration(parsed)
	return err
}

// public returns a copy of the case as it may be posted; see harness.Config.Public.
func (c *Case) public() *Case {
	public := *c
	public.Config = c.Config.Public()
	public.Recorded = slices.Clone(c.Recorded)
	for i, r := range c.Recorded {
		public.Recorded[i].Config = r.Config.Public()
	}
	return &public
}

// Write replaces a file with the case, without the values that may be secret. Read restores them while the
// file is in the directory of its run.
func (c *Case) Write(path string) error {
	f := c.public().toFile()
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	if _, f.Checksum, err = decodeValues(text); err != nil {
		return err
	}
	text, _ = json.Marshal(f) // it has succeeded above

	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return err
	}
	setStyles(doc.Content[0], "" /* path */)
	doc.HeadComment = strings.Join(strings.Fields(c.Headline), " ") +
		"\nThis is a case of Ordeal. `ordeal replay FILE` tells whether the failure is fixed."
	return harness.ReplaceFile(path, func(w io.Writer) error {
		enc := yaml.NewEncoder(w)
		enc.SetIndent(2)
		return errors.Join(enc.Encode(&doc), enc.Close())
	})
}

// blockPaths lists the collections that have a line for each element. A "-" stands for any index.
var blockPaths = []string{
	"", "/run", "/calls", "/needs", "/also", "/untested", "/terms", "/recorded", "/recorded/-",
	"/recorded/-/config", "/recorded/-/config/script", "/recorded/-/config/script/lines",
}

// setStyles replaces the layout of JSON with one line for each call, fault and need. path leads from
// the top of the file to n.
func setStyles(n *yaml.Node, path string) {
	n.Style = 0
	switch {
	case path == "/plan" || path == "/recorded/-/config/schedule":
		n.Style = yaml.LiteralStyle
	case n.Kind != yaml.ScalarNode && !slices.Contains(blockPaths, path):
		n.Style = yaml.FlowStyle
	}
	for i, child := range n.Content {
		key := "-"
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			key = n.Content[i-1].Value
		}
		setStyles(child, path+"/"+key)
	}
}

// decodeValues returns the values of a file's text, and their checksum.
func decodeValues(text []byte) (values map[string]any, checksum string, err error) {
	if err := yaml.Unmarshal(text, &values); err != nil {
		return nil, "", err
	}
	covered := maps.Clone(values)
	delete(covered, "checksum")
	canonical, err := json.Marshal(covered) // it sorts the keys
	return values, fmt.Sprintf("crc32-%08x", crc32.ChecksumIEEE(canonical)), err
}

// Read reads the case in a file. Every error is a usage error that names the file.
func Read(path string) (*Case, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, harness.Usagef("read case: %v", err)
	}
	c, err := parse(text)
	if err != nil {
		return nil, harness.Usagef("case %s: %v", path, err)
	}
	if comment, ok := strings.CutPrefix(string(text), "# "); ok {
		c.Headline, _, _ = strings.Cut(comment, "\n")
	}
	options := []map[string]string{c.Options}
	for _, r := range c.Recorded {
		options = append(options, r.Config.Options)
	}
	return c, harness.RestoreOptions(filepath.Dir(path), options...)
}

// restoreAdvice ends the errors for damaged files.
const restoreAdvice = "restore the file, or make the case again with `ordeal replay -shrink=1m DIR`"

// parse parses and checks the text of a file.
func parse(text []byte) (*Case, error) {
	values, checksum, err := decodeValues(text)
	if err != nil {
		return nil, fmt.Errorf("damaged: %w; %s", err, restoreAdvice)
	}
	switch version, _ := values["version"].(int); {
	case version > Version:
		return nil, fmt.Errorf("version %d is newer than this Ordeal, which reads version %d; upgrade Ordeal",
			version, Version)
	case version < 1:
		return nil, errors.New("missing version: the file is damaged, or is not a case")
	case version < Version:
		return nil, fmt.Errorf("version %d is older than this Ordeal, which reads version %d; delete the file, "+
			"and make the case again with `ordeal replay -shrink=1m DIR` on a build that has the failure",
			version, Version)
	case values["checksum"] != checksum:
		return nil, errors.New("wrong checksum: the file is damaged or was edited, so its rate no longer holds; " +
			restoreAdvice)
	}

	text, _ = json.Marshal(values) // decodeValues has encoded them
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	var f file
	if err := dec.Decode(&f); err != nil {
		return nil, fmt.Errorf("%w; it may need a newer Ordeal", err)
	}
	return f.toCase()
}

// toFile returns the content of the case's file, without a checksum.
func (c *Case) toFile() file {
	f := file{
		Version:           Version,
		Program:           c.Program,
		RealTime:          c.Wall,
		Failure:           c.Failure,
		Rate:              c.Rate,
		RateWithoutFaults: c.RateWithoutFaults,
		Effort:            duration(c.Effort),
		Whole:             c.Whole,
		Plan:              c.Plan.String(),
		Needs:             c.Needs,
		Doubtful:          c.Doubtful,
		Also:              c.Also,
		Check:             c.Check,
		Untested:          c.Untested,
		Terms:             c.Terms,
		Recorded:          c.Recorded,
		Run: run{
			Workload:     c.Workload,
			GoTest:       c.GoTest,
			Companions:   c.Companions,
			Seed:         c.Seed,
			Nemesis:      c.Nemesis,
			Duration:     duration(c.Duration),
			Clients:      c.Clients,
			Knobs:        c.Knobs,
			Bursts:       c.Bursts,
			Reads:        c.Reads,
			Consistency:  c.Consistency,
			Checks:       c.Checks,
			Unhealed:     c.Unhealed,
			LastStage:    c.LastStage,
			StartTimeout: duration(c.StartTimeout),
			Election:     duration(c.Election),
			Options:      c.Options,
			Settings:     c.Settings,
			Refuted:      c.Refuted,
		},
	}
	if c.Script != nil {
		calls := []call{} // an empty script differs from none
		for _, l := range c.Script.Lines {
			calls = append(calls, call{At: duration(l.At), Line: l, Timeout: duration(l.Timeout)})
		}
		f.Calls = &calls
	}
	return f
}

// toCase is the inverse of toFile. It returns an error for an invalid plan, script or rate.
func (f file) toCase() (c *Case, err error) {
	c = &Case{Program: f.Program, Failure: f.Failure, Needs: f.Needs, Doubtful: f.Doubtful, Also: f.Also, Rate: f.Rate}
	c.RateWithoutFaults = f.RateWithoutFaults
	c.Effort = time.Duration(f.Effort)
	c.Check = f.Check
	c.Whole = f.Whole
	c.Untested = f.Untested
	c.Terms = f.Terms
	c.Recorded = f.Recorded
	c.Config = harness.Config{
		Wall:         f.RealTime,
		Workload:     f.Run.Workload,
		GoTest:       f.Run.GoTest,
		Companions:   f.Run.Companions,
		Seed:         f.Run.Seed,
		Nemesis:      f.Run.Nemesis,
		Duration:     time.Duration(f.Run.Duration),
		Clients:      f.Run.Clients,
		Knobs:        f.Run.Knobs,
		Bursts:       f.Run.Bursts,
		Reads:        f.Run.Reads,
		Consistency:  f.Run.Consistency,
		Checks:       f.Run.Checks,
		Unhealed:     f.Run.Unhealed,
		LastStage:    f.Run.LastStage,
		StartTimeout: time.Duration(f.Run.StartTimeout),
		Election:     time.Duration(f.Run.Election),
		Options:      f.Run.Options,
		Settings:     f.Run.Settings,
		Observers:    harness.Observers{Refuted: f.Run.Refuted},
	}
	for _, r := range []Rate{c.Rate, c.RateWithoutFaults} {
		if r.Failures < 0 || r.Failures > r.Attempts {
			return nil, fmt.Errorf("invalid rate %v", r)
		}
	}
	if err := c.checkFaultNames(); err != nil {
		return nil, fmt.Errorf("%w; an earlier Ordeal has made this case, so make it again", err)
	}
	if c.Plan, err = nemesis.ParsePlan(f.Plan); err != nil {
		return nil, fmt.Errorf("plan: %w", err)
	}
	for _, r := range c.Recorded {
		if _, err := r.timeline(); err != nil {
			return nil, fmt.Errorf("plan of a recorded run: %w", err)
		}
	}
	if f.Calls == nil {
		return c, nil
	}
	c.Script = &workloads.Script{Version: workloads.ScriptVersion}
	for _, call := range *f.Calls {
		call.Line.At = time.Duration(call.At)
		call.Line.Timeout = time.Duration(call.Timeout)
		c.Script.Lines = append(c.Script.Lines, call.Line)
	}
	return c, c.Script.Validate(c.Clients)
}
