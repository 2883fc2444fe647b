package cases

import (
	"bytes"
	"cmp"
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

	"ordeal/harness/internal/retired"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Version is the version of the format of a case's file, and of the meaning of its attempts. Read
// accepts all earlier ones; see migrate.
const Version = 6

// file is the content of a case's file. The file is YAML, but the types of calls and knobs have only JSON
// names, so both directions pass through JSON.
type file struct {
	Version  int  `json:"version"`
	RealTime bool `json:"real_time,omitempty"`
	// Plan, Calls and Run hold the timeline.
	Plan  string      `json:"plan"`
	Calls *[]call     `json:"calls,omitempty"`
	Run   runs.Config `json:"run"`
	*Case
	// Checksum covers all other values, but neither comments nor the layout. It protects the rate, which
	// would be wrong for a case that has been cut off or edited.
	Checksum string `json:"checksum,omitempty"`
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

// public returns a copy of the case as it may be posted; see runs.Config.Public.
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
	return runs.ReplaceFile(path, func(w io.Writer) error {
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
		return nil, runs.Usagef("read case: %v", err)
	}
	c, err := parse(text)
	if err != nil {
		return nil, runs.Usagef("case %s: %v", path, err)
	}
	if comment, ok := strings.CutPrefix(string(text), "# "); ok {
		c.Headline, _, _ = strings.Cut(comment, "\n")
	}
	options := []map[string]string{c.Options}
	for _, r := range c.Recorded {
		options = append(options, r.Config.Options)
	}
	return c, runs.RestoreOptions(filepath.Dir(path), options...)
}

// restoreAdvice ends the errors for damaged files.
const restoreAdvice = "restore it from version control, or from the directory of its run"

// parse parses and checks the text of a file.
func parse(text []byte) (*Case, error) {
	values, checksum, err := decodeValues(text)
	if err != nil {
		return nil, fmt.Errorf("damaged: %w; %s", err, restoreAdvice)
	}
	version, _ := values["version"].(int)
	switch {
	case version > Version:
		return nil, fmt.Errorf("version %d is newer than this Ordeal, which reads version %d; upgrade Ordeal",
			version, Version)
	case version < 1:
		return nil, errors.New("missing version: the file is damaged, or is not a case")
	case values["checksum"] != checksum:
		return nil, errors.New("wrong checksum: the file is damaged or was edited, so its rate no longer holds; " +
			restoreAdvice)
	case version < Version:
		if err := migrate(values); err != nil {
			return nil, err
		}
	}

	text, _ = json.Marshal(values) // decodeValues has encoded them
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	f := file{Case: new(Case)}
	if err := dec.Decode(&f); err != nil {
		return nil, fmt.Errorf("%w; it may need a newer Ordeal", err)
	}
	return f.toCase()
}

// toFile returns the content of the case's file, without a checksum.
func (c *Case) toFile() file {
	f := file{Version: Version, RealTime: c.Wall, Plan: c.Plan.String(), Run: c.Config, Case: c}
	f.Run.Schedule, f.Run.Script = "", nil
	f.Run.CutAt, f.Run.Unprobed = 0, false
	f.Run.Observers = runs.Observers{Refuted: c.Refuted}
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
	c = f.Case
	c.Config = f.Run
	c.Wall = f.RealTime
	c.Migrate()
	c.Search.Nemesis = retired.Selection(c.Search.Nemesis)
	if c.Rate.Failures < 0 || c.Rate.Failures > c.Rate.Attempts {
		return nil, fmt.Errorf("invalid rate %v", c.Rate)
	}
	if _, err := nemesis.ParseSelection(cmp.Or(c.Search.Nemesis, runs.DefaultNemesis)); err != nil {
		return nil, fmt.Errorf("search: %w", err)
	}
	if c.Plan, err = nemesis.ParsePlan(retired.Plan(f.Plan)); err != nil {
		return nil, fmt.Errorf("plan: %w", err)
	}
	for i := range c.Recorded {
		r := &c.Recorded[i]
		r.Config.Migrate()
		if _, err := nemesis.ParsePlan(r.Config.Schedule); err != nil {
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
