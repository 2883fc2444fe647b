package formats

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// userCase is a case of testdata/cases.txt.
type userCase struct {
	name, args, wantVerdicts string
	// requiredFlag is a flag without which the history cannot be checked. The output must suggest it.
	requiredFlag string
	wantOutput   []string
	files        []string
	texts        map[string]string
}

// loadUserCases parses testdata/cases.txt, whose header describes the format.
func loadUserCases(t *testing.T) []*userCase {
	t.Helper()
	text, err := os.ReadFile("testdata/cases.txt")
	require.NoError(t, err)
	var all []*userCase
	var c *userCase
	file := ""
	for line := range strings.Lines(string(text)) {
		if file != "" && line != "\n" {
			c.texts[file] += line
			continue
		}
		file = ""
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case word == "case":
			c = &userCase{name: rest, texts: map[string]string{}}
			all = append(all, c)
		case c == nil || word == "":
		case word == "args":
			c.args = rest
		case word == "needs":
			c.requiredFlag = rest
		case word == "right":
			c.wantVerdicts = rest
		case word == "words":
			c.wantOutput = append(c.wantOutput, rest)
		case word == "file":
			file = rest
			c.files = append(c.files, rest)
		default:
			t.Fatalf("case %s: line %q", c.name, line)
		}
	}
	return all
}

// check checks the case and returns the verdict, or "refused", and all messages.
func (c *userCase) check(t *testing.T) (verdict, output string) {
	t.Helper()
	fs := flag.NewFlagSet("check", flag.ContinueOnError)
	initial := fs.String("initial", "", "")
	values := fs.String("values", "auto", "")
	order := fs.String("order", "auto", "")
	fields := fs.String("fields", "", "")
	level := fs.String("consistency", "", "")
	ops := fs.String("ops", "", "")
	modelName := fs.String("model", "", "")
	separator := fs.String("separator", "", "")
	limit := fs.Duration("max-outage", 0, "")
	require.NoError(t, fs.Parse(strings.Fields(c.args)))
	opts := Options{
		Initial:   *initial,
		Flags:     strings.Fields(c.args),
		Ops:       *ops,
		Separator: *separator,
		Limit:     *limit,
		Values:    Values(*values),
		Order:     Order(*order),
		Fields:    *fields,
	}
	as, err := checker.ParseReads(*level)
	if err == nil {
		*level = "" // a level of reads, not an isolation level
	}
	var sources []Source
	for _, name := range c.files {
		sources = append(sources, Source{Name: name, Reader: strings.NewReader(c.texts[name])})
	}
	f, err := ReadAll(sources, opts)
	if err != nil {
		return "refused", err.Error()
	}
	var unknown *NotUnderstoodError
	if f.Broken != nil && (f.Len() == 0 || errors.As(f.Broken, &unknown)) {
		return "refused", f.Broken.Error()
	}
	model, err := ParseModel(*modelName)
	require.NoError(t, err)
	var r checker.Result
	if *level != "" || f.Transactional() {
		wantLevel := f.Level()
		if *level != "" {
			wantLevel, err = txn.ParseLevel(*level)
			require.NoError(t, err)
		}
		var all txn.Result
		all, err = CheckTransactions(f, txn.Options{Level: wantLevel})
		r = all.Result
	} else {
		r, err = Check(f, cmp.Or(model, ModelFor(f)), checker.Options{Reads: as})
	}
	if err != nil {
		return "refused", err.Error()
	}
	all := append(f.Warnings(), r.Reasons...)
	for _, u := range f.Unchecked() {
		all = append(all, u.String())
	}
	for _, v := range r.Violations {
		all = append(all, v.Message)
	}
	return string(r.Verdict), strings.Join(all, "\n")
}

// TestUserCases checks that real-world histories get the right verdict, or are refused with an
// actionable message.
func TestUserCases(t *testing.T) {
	t.Parallel()
	cases := loadUserCases(t)
	require.Greater(t, len(cases), 25)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			verdict, output := c.check(t)
			if c.requiredFlag != "" {
				require.Contains(t, []string{"refused", string(checker.INCONCLUSIVE)}, verdict, output)
				args := strings.Fields(c.args + " " + c.requiredFlag)
				require.Contains(t, output, Command(args, c.files))
				c.args = strings.Join(args, " ")
				var more string
				verdict, more = c.check(t)
				output += more
			}
			require.Contains(t, strings.Fields(c.wantVerdicts), verdict, output)
			for _, words := range c.wantOutput {
				require.Contains(t, output, words)
			}
		})
	}
}

// TestCompressedFilesAndDirectories checks that compressed files and directories can be read.
func TestCompressedFilesAndDirectories(t *testing.T) {
	t.Parallel()
	text := []byte(lines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :read nil", "0 :ok :read 1"))
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, err := w.Write(text)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	z, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	for _, c := range []struct {
		file    string
		content []byte
	}{
		{
			file:    "history.txt",
			content: text,
		},
		{
			file:    "history.txt.gz",
			content: zipped.Bytes(),
		},
		{
			file:    "history.txt.zst",
			content: z.EncodeAll(text, nil),
		},
		{
			file:    "jepsen.log",
			content: text,
		},
		{
			file: "client-1/operations.json",
			content: []byte(`{"ClientId":0,"Input":{"Op":"get","Key":"x"},"Call":1,"Return":2}` + "\n" +
				`{"ClientId":0,"Input":{"Op":"get","Key":"x"},"Call":3,"Return":4}`),
		},
	} {
		dir := t.TempDir()
		at := filepath.Join(dir, c.file)
		require.NoError(t, os.MkdirAll(filepath.Dir(at), 0o755))
		require.NoError(t, os.WriteFile(at, c.content, 0o644))
		for _, name := range []string{dir, at} {
			f, err := ReadFiles([]string{name}, nil, Options{})
			require.NoError(t, err, name)
			require.Nil(t, f.Broken, name)
			require.Equal(t, 2, f.Len(), name)
		}
	}
	f, err := ReadFiles([]string{"-"}, bytes.NewReader(text), Options{})
	require.NoError(t, err)
	require.Equal(t, 2, f.Len())
	_, err = ReadFiles([]string{t.TempDir()}, nil, Options{})
	require.ErrorContains(t, err, "no history in directory")
}
