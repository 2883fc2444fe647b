package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

const (
	deploy    = "../../examples/deploy"
	workflows = "../../.github/workflows"
)

// workflow holds the fields of a CI workflow that these tests inspect.
type workflow struct {
	Jobs map[string]struct {
		Needs, If string
		Strategy  struct {
			Matrix struct {
				Shard   []int
				Include []map[string]string
			}
		}
		Steps []struct {
			If   string
			Uses string
			Run  string
			With map[string]any
		}
	}
}

func readWorkflow(t *testing.T, dir, name string) (w workflow) {
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &w))
	require.NotEmpty(t, w.Jobs)
	return w
}

// requireValidArgs requires that ordeal accepts args. It checks flag names and types by appending -h.
// For nightly it also checks the values, with a run whose duration has already elapsed.
func requireValidArgs(t *testing.T, args []string) {
	t.Helper()
	code, stdout, stderr := ordeal(t, t.TempDir(), append(slices.Clone(args), "-h")...)
	require.Equal(t, cli.ExitOK, code, "%q: %s", args, stderr)
	require.Contains(t, stdout, "ordeal "+args[0])
	if slices.Contains(args, "-merge") {
		code, _, stderr = ordeal(t, t.TempDir(), append(slices.Clone(args), "-out=night")...)
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, stderr, "no nightly.json found under night")
	} else if args[0] == "nightly" {
		if !testutil.Long { // -cover compiles the store again
			args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "-cover" })
		}
		code, stdout, stderr = ordeal(t, t.TempDir(), append(slices.Clone(args), "-for=1ns", "-out=night")...)
		require.Equal(t, cli.ExitInconclusive, code, "%q: %s", args, stderr)
		require.Contains(t, stdout, "verdict: INCONCLUSIVE")
	}
}

func TestInvalidNightlyArgs(t *testing.T) {
	t.Parallel()
	code, _, _ := ordeal(t, t.TempDir(), "nightly", "-hours=8", "-h")
	require.Equal(t, cli.ExitUsage, code)
	code, _, _ = ordeal(t, t.TempDir(), "nightly", "-for=8", "-h")
	require.Equal(t, cli.ExitUsage, code)
	code, _, _ = ordeal(t, t.TempDir(), "nightly", "-shard=10/10", "-for=1ns")
	require.Equal(t, cli.ExitUsage, code)
}

// TestKubernetesManifest checks that the container's arguments are valid and that shard numbers
// match the job's pod indexes. A test in the tools module validates the manifests' schema.
func TestKubernetesManifest(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(deploy, "kubernetes", "nightly.yaml"))
	require.NoError(t, err)
	parts := strings.Split(string(text), "\n---\n")
	require.Len(t, parts, 3)
	job, merge := parts[1], parts[2]
	var m struct {
		Spec struct {
			JobTemplate struct {
				Spec struct {
					Completions, Parallelism int
					CompletionMode           string
					Template                 struct {
						Spec struct {
							Containers []struct {
								Args []string
								Env  []struct{ Name string }
							}
						}
					}
				}
			} `yaml:"jobTemplate"`
		}
	}
	// Kubernetes keys are camel case, but the yaml package expects lower case.
	lower := regexp.MustCompile(`(?m)^(\s*-?\s*)completionMode:`).ReplaceAllString(job, "${1}completionmode:")
	require.NoError(t, yaml.Unmarshal([]byte(lower), &m))
	spec := m.Spec.JobTemplate.Spec
	require.Equal(t, "Indexed", spec.CompletionMode)
	require.Equal(t, spec.Completions, spec.Parallelism, "all shards must run concurrently")
	require.Len(t, spec.Template.Spec.Containers, 1)
	c := spec.Template.Spec.Containers[0]
	require.Equal(t, "JOB", c.Env[0].Name)
	require.Contains(t, c.Args, fmt.Sprintf("-shard=auto/%d", spec.Completions))
	for _, shard := range []int{0, spec.Completions - 1} {
		args := slices.Clone(c.Args)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "auto", fmt.Sprint(shard))
		}
		requireValidArgs(t, args)
	}
	out := c.Args[len(c.Args)-1]
	require.NoError(t, yaml.Unmarshal([]byte(merge), &m))
	args := m.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args
	require.Equal(t, []string{"nightly", "-merge", out}, args)
	requireValidArgs(t, args)
}

// TestWorkflows checks that the workflows' ordeal commands are valid for all shards, and that the
// scripts, tools and go test targets they refer to exist.
func TestWorkflows(t *testing.T) {
	t.Parallel()
	w := readWorkflow(t, workflows, "nightly.yml")
	script := regexp.MustCompile(`\bbash (\S+)`)
	commands := 0
	scripts := 0
	for name, job := range w.Jobs {
		for _, step := range job.Steps {
			if m := script.FindStringSubmatch(step.Run); m != nil {
				scripts++
				require.FileExists(t, filepath.Join("..", "..", m[1]))
				continue
			}
			if tool, ok := strings.CutPrefix(step.Run, "go -C tools run "); ok {
				require.FileExists(t, filepath.Join("..", "..", "tools", strings.Fields(tool)[0], "main.go"))
				continue
			}
			line, ok := strings.CutPrefix(step.Run, "go run -buildvcs=true ./cmd/ordeal ")
			if !ok {
				require.True(t, step.Run == "" || strings.HasPrefix(step.Run, "go test "), "job %s: want `go run ./cmd/ordeal`, a script or `go test`, got %q", name, step.Run)
				continue
			}
			commands++
			const shard = "${{ matrix.shard }}"
			shards := job.Strategy.Matrix.Shard
			if !strings.Contains(line, shard) {
				requireValidArgs(t, strings.Fields(line))
				continue
			}
			require.Contains(t, line, fmt.Sprintf("-shard=%s/%d", shard, len(shards)), "one job for each shard")
			for i := range shards {
				require.Equal(t, i, shards[i])
			}
			requireValidArgs(t, strings.Fields(strings.ReplaceAll(line, shard, fmt.Sprint(len(shards)-1))))
		}
	}
	require.Equal(t, 2, commands)
	require.Equal(t, "seeds", w.Jobs["merge"].Needs)
	require.Equal(t, "always()", w.Jobs["merge"].If, "the merge must also run after a shard has failed")
	require.Equal(t, 10, scripts)
	require.Equal(t, "bash .ci/run long", w.commands("long-tests"))
	require.Equal(t, "bash .ci/run", readWorkflow(t, workflows, "ci.yml").commands("ci"))
}

func TestWorkflowKeepsTheStateOfEachShard(t *testing.T) {
	t.Parallel()
	steps := readWorkflow(t, workflows, "nightly.yml").Jobs["seeds"].Steps
	restore, search, save := steps[2], steps[3], steps[4]
	require.Contains(t, restore.Uses, "actions/cache/restore@")
	require.Contains(t, search.Run, "ordeal nightly")
	require.Contains(t, save.Uses, "actions/cache/save@")
	require.Equal(t, "always()", save.If, "a shard with a finding fails")
	require.Equal(t, "out/nightly/shard-${{ matrix.shard }}", save.With["path"])
	require.Equal(t, save.With["path"], restore.With["path"])
	require.True(t, strings.HasPrefix(save.With["key"].(string), restore.With["restore-keys"].(string)))
}

// commands returns the shell commands of a job, one per line.
func (w workflow) commands(job string) (text string) {
	for _, step := range w.Jobs[job].Steps {
		text += step.Run + "\n"
	}
	return strings.TrimSpace(text)
}

// target is a fuzz target. Its package path begins with "./".
type target struct{ pkg, name string }

// fuzzTargets returns all fuzz targets in the module.
func fuzzTargets(t *testing.T) []target {
	declared := regexp.MustCompile(`(?m)^func (Fuzz\w+)\(f \*testing\.F\)`)
	var all []target
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "out") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel("../..", filepath.Dir(path))
		for _, m := range declared.FindAllStringSubmatch(string(source), -1) {
			all = append(all, target{"./" + filepath.ToSlash(rel), m[1]})
		}
		return err
	})
	require.NoError(t, err)
	require.NotEmpty(t, all)
	return all
}

// TestFuzzTargetsAreRun checks that the workflow and ClusterFuzzLite each list exactly the
// module's fuzz targets.
func TestFuzzTargetsAreRun(t *testing.T) {
	t.Parallel()
	want := fuzzTargets(t)
	var matrix, lite []target
	for _, row := range readWorkflow(t, workflows, "nightly.yml").Jobs["fuzz"].Strategy.Matrix.Include {
		matrix = append(matrix, target{row["package"], row["target"]})
	}
	require.ElementsMatch(t, want, matrix)

	script, err := os.ReadFile(filepath.Join(deploy, "clusterfuzzlite", "build.sh"))
	require.NoError(t, err)
	names := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^compile_native_go_fuzzer_v2 "\$module/(\S+)" (\S+) (\w+)$`).FindAllStringSubmatch(string(script), -1) {
		lite = append(lite, target{"./" + m[1], m[2]})
		require.False(t, names[m[3]], "duplicate fuzzer name %s", m[3])
		names[m[3]] = true
	}
	require.ElementsMatch(t, want, lite)
	for line := range strings.Lines(strings.Replace(string(script), "module=$(go list -m)\n", "", 1)) {
		require.True(t, strings.HasPrefix(line, "#") || strings.HasPrefix(line, "compile_native_go_fuzzer_v2 "), line)
	}

	// -fuzz takes a pattern, so a name that is a prefix of another would match both targets.
	for _, a := range want {
		for _, b := range want {
			require.False(t, a.pkg == b.pkg && a.name != b.name && strings.HasPrefix(b.name, a.name), "-fuzz=%s also matches %s", a.name, b.name)
		}
	}
}

// TestOtherDeployFiles verifies that all YAML files can be parsed. TestImage builds the image.
func TestOtherDeployFiles(t *testing.T) {
	t.Parallel()
	read := 0
	err := filepath.WalkDir(deploy, func(path string, d fs.DirEntry, err error) error {
		if err != nil || (!strings.HasSuffix(path, ".yml") && !strings.HasSuffix(path, ".yaml")) {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		read++
		for part := range strings.SplitSeq(string(text), "\n---\n") {
			var any map[string]any
			require.NoError(t, yaml.Unmarshal([]byte(part), &any), path)
			require.NotEmpty(t, any, path)
		}
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, 5, read)
	require.NotEmpty(t, readWorkflow(t, deploy, "github/clusterfuzzlite.yml").Jobs["batch"].Steps)
}
