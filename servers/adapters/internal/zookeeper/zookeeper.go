// Package zookeeper is the adapter for Apache ZooKeeper 3.5 and later. As documented, each server
// serves reads from its local state, so clients occasionally see stale values. The sync read mode
// makes them rare.
package zookeeper

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter.
func New() servers.Adapter { return adapter{spec.Embedded(file, Protocol)} }

// adapter extends the file with the search for an installation and with documented failures.
type adapter struct{ *spec.Adapter }

// Command adds the class path of the installation that -bin selects, and passes -args to the JVM.
func (a adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	classes, script, err := findInstallation(n.Settings.Bin)
	if err != nil {
		return nil, err
	}
	node := *n
	// Hide -bin and -args from the file's command, because they are applied below.
	node.Settings.Bin = ""
	node.Settings.Args = nil
	cmd, err := a.Adapter.Command(&node)
	if err != nil {
		return nil, err
	}
	if script != "" {
		cmd = exec.Command(script, "start-foreground", filepath.Join(n.Dir, "zoo.cfg"))
	}
	cmd.Env = append(cmd.Env,
		"CLASSPATH="+n.Dir+":"+classes,
		"JAVA_TOOL_OPTIONS="+strings.Join(n.Settings.Args, " "))
	return cmd, nil
}

// defaultPaths lists the common installation paths of ZooKeeper.
var defaultPaths = []string{
	"/usr/share/java/zookeeper.jar",
	"/usr/share/zookeeper",
	"/opt/zookeeper",
	"/usr/local/zookeeper",
}

// debianLogs is appended to the class path of Debian's jar, so that the server writes a log.
const debianLogs = ":/usr/share/java/slf4j-log4j12.jar:/usr/share/java/log4j-1.2.jar"

// findInstallation returns either a class path or a script that starts a server. bin is a jar, a
// directory with jars or a script. If it is "", defaultPaths are searched.
func findInstallation(bin string) (classes, script string, err error) {
	candidates := defaultPaths
	if bin != "" {
		candidates = []string{bin}
	}
	for _, candidate := range candidates {
		info, err := os.Stat(candidate)
		if err == nil && strings.HasSuffix(candidate, ".jar") {
			// Debian's jar lists all dependencies except for logging.
			return candidate + debianLogs, "", nil
		}
		for _, dir := range []string{candidate, filepath.Join(candidate, "lib")} {
			jars, _ := filepath.Glob(filepath.Join(dir, "zookeeper-[0-9]*.jar")) // an invalid pattern finds none
			if len(jars) > 0 {
				return dir + "/*", "", nil
			}
		}
		if err == nil && !info.IsDir() {
			return "", candidate, nil
		}
	}
	if bin != "" {
		return "", "", fmt.Errorf("%s is neither a directory with ZooKeeper's jar files nor a start script", bin)
	}
	return "", "", fmt.Errorf("ZooKeeper not found in %s: install it (Debian: apt install zookeeper) "+
		"or set -bin to the directory of its jar files", strings.Join(defaultPaths, ", "))
}

// Documented implements known.Documenter.
func (adapter) Documented(c known.Circumstances) *known.Excuse {
	if c.IsStaleRead() && c.DataNodes > 1 && c.ReadMode != syncFirst {
		return &known.Excuse{
			Name: "stale local read",
			Note: "each server serves reads from its local state " +
				"(https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkGuarantees)",
			Flag: "-read-mode=sync",
		}
	}
	lost, _ := c.LostData(known.IsPowerLoss)
	if lost != "" && strings.Contains(c.Message, "No snapshot found, but there are log entries") {
		return &known.Excuse{
			Name: "log without a snapshot",
			Note: "a server refuses to start with a log and no snapshot " +
				"(https://issues.apache.org/jira/browse/ZOOKEEPER-3056), and its first snapshot is not synced",
			Evidence: lost,
			Flag:     "-args=-Dzookeeper.snapshot.trust.empty=true",
		}
	}
	return nil
}
