package spec

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"ordeal/servers"
	"ordeal/servers/adapters/program"
)

// defaultName returns the name of the system in the file at path: that of a published program, else
// that of the file unless it has the usual one, else that of its directory. The name of a local
// program is too often just "server".
func (a loader) defaultName(path string) string {
	if server := a.programs[servers.Server]; server.Module != "" {
		return server.Name
	}
	if name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)); name != "ordeal" {
		return name
	}
	return filepath.Base(a.dir)
}

// versionPattern matches a version number in the output of a program.
var versionPattern = regexp.MustCompile(`\bv?\d+\.\d[\w.+~-]*`)

// Version implements servers.Inspector. In order of precedence, it returns the number that the
// command of the key version prints, the version of the source, and a checksum of the executable.
func (a *Adapter) Version(settings servers.Settings, built string) (string, error) {
	in := a.newScope(servers.ExampleNodes(a, 1, settings)[0])
	if a.file.Version.text != "" {
		printed, err := in.printedVersion()
		// A bundled system may locate its executable later, and explains how to install it.
		if err == nil || !a.embedded {
			return printed, err
		}
	}
	if built != "" {
		return built, nil
	}
	bin, _ := in.bin() // a file need not name an executable
	content := mapExecutable(bin)
	if content == nil {
		return "", nil
	}
	sum := sha256.Sum256(content)
	return fmt.Sprintf("sha256:%.6x", sum[:]), syscall.Munmap(content)
}

// printedVersion runs the command of the key version. It returns the first version number in the
// output, or else the first line.
func (s scope) printedVersion() (string, error) {
	words, err := s.words(s.file.Version)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), helpTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.executable(words[0]), words[1:]...)
	cmd.Dir = s.dir
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	first, _, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if ctx.Err() != nil {
		return "", fmt.Errorf("the command of the key version did not finish within %v", helpTimeout)
	} else if err != nil {
		return "", fmt.Errorf("the key version needs a command that prints the version: %w: %s", err, first)
	}
	return cmp.Or(string(versionPattern.Find(out)), first), nil
}

// storesDefault is the number of stores if the file has no key nodes.
const storesDefault = 3

// Operations implements servers.Inspector.
func (a *Adapter) Operations(settings servers.Settings) ([]string, error) {
	if a.clientProgram == nil {
		return nil, nil
	}
	cmd, err := a.clientCommand(servers.ExampleNodes(a, cmp.Or(a.file.Server.Nodes, storesDefault), settings)[0])
	if err != nil {
		return nil, err
	}
	return program.Declared(cmd)
}
