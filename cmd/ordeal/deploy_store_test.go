package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// requireSettings requires that a node accepts the given arguments and environment variables.
func requireSettings(t *testing.T, args, env []string) {
	t.Helper()
	cmd := exec.Command(binary, append(args, "-print-settings")...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%q %q: %s", env, args, out)
}

func TestCompose(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(deploy, "store", "compose.yaml"))
	require.NoError(t, err)
	var m struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
			Volumes     []string
		}
		Volumes map[string]any
	}
	require.NoError(t, yaml.Unmarshal(text, &m))
	require.Len(t, m.Services, 6)
	for name, s := range m.Services {
		var env []string
		for k, v := range s.Environment {
			env = append(env, k+"="+v)
		}
		requireSettings(t, s.Command, env)
		require.Equal(t, name, s.Command[0]+strings.TrimPrefix(s.Command[1], "-id="))
		require.Contains(t, strings.Join(s.Command, " "), "-advertise="+name+":")
		require.Equal(t, []string{name + ":/data"}, s.Volumes)
		require.Contains(t, m.Volumes, name)
	}
}

func TestUnits(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"pd", "store"} {
		text, err := os.ReadFile(filepath.Join(deploy, "systemd", "ordeal-"+role+".service"))
		require.NoError(t, err)
		found := regexp.MustCompile(`(?m)^ExecStart=/usr/local/bin/ordeal (.*)$`).FindStringSubmatch(string(text))
		require.NotNil(t, found)
		example, err := filepath.Abs(filepath.Join(deploy, "systemd", role+".toml"))
		require.NoError(t, err)
		line := strings.ReplaceAll(found[1], "/etc/ordeal/"+role+".toml", example)
		require.Contains(t, line, example)
		requireSettings(t, strings.Fields(line), nil)
	}
}

// TestStatefulSets checks the containers' arguments. A test in the tools module validates the
// manifest's schema.
func TestStatefulSets(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(deploy, "kubernetes", "store.yaml"))
	require.NoError(t, err)
	sets := 0
	for part := range strings.SplitSeq(string(text), "\n---\n") {
		var m struct {
			Kind string
			Spec struct {
				Template struct {
					Spec struct {
						Containers []struct{ Args []string }
					}
				}
			}
		}
		require.NoError(t, yaml.Unmarshal([]byte(part), &m))
		if m.Kind != "StatefulSet" {
			continue
		}
		sets++
		require.Len(t, m.Spec.Template.Spec.Containers, 1)
		args := m.Spec.Template.Spec.Containers[0].Args
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$(POD)", "ordeal-"+args[0]+"-3")
			args[i] = strings.ReplaceAll(args[i], "$(NAMESPACE)", "default")
		}
		requireSettings(t, args, []string{"ORDEAL_ID=3"})
	}
	require.Equal(t, 2, sets)
}
