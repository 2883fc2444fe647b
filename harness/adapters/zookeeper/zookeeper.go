// Package zookeeper is the adapter for Apache ZooKeeper 3.5 and later. As documented, each server
// serves reads from its local state, so clients occasionally see stale values. The sync read mode
// makes them rare.
package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"ordeal/harness/adapters/internal/tcp"
	"ordeal/harness/process"
)

// Default ports for clients, followers and leader election.
const (
	clientPort   = 2181
	followerPort = 2888
	electionPort = 3888
)

// New returns the adapter.
func New() process.Adapter { return adapter{} }

type adapter struct{}

// javaFlags reduce startup time and memory use. By default, ZooKeeper preallocates 64 MB for each
// log.
var javaFlags = []string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dzookeeper.preAllocSize=4096"}

func (adapter) Command(n *process.Node) (*exec.Cmd, error) {
	home, script, err := findInstallation(n.Settings.Bin)
	if err != nil {
		return nil, err
	}
	config := filepath.Join(n.Dir, "zoo.cfg")
	for name, text := range map[string]string{
		"zoo.cfg": serverConfig(n), "data/myid": fmt.Sprint(n.ID), "log4j.properties": log4j, "logback.xml": logback,
	} {
		path := filepath.Join(n.Dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return nil, err
		}
	}
	if script != "" {
		return exec.Command(script, "start-foreground", config), nil
	}
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, errors.New("java not found in PATH: ZooKeeper requires it (Debian: apt install default-jre-headless)")
	}
	args := append([]string{"-cp", n.Dir + ":" + home}, javaFlags...)
	args = append(append(args, n.Settings.Args...), "org.apache.zookeeper.server.quorum.QuorumPeerMain", config)
	return exec.Command(java, args...), nil
}

// defaultPaths lists the common installation paths of ZooKeeper.
var defaultPaths = []string{"/usr/share/java/zookeeper.jar", "/usr/share/zookeeper", "/opt/zookeeper", "/usr/local/zookeeper"}

const debianLogs = ":/usr/share/java/slf4j-log4j12.jar:/usr/share/java/log4j-1.2.jar"

// findInstallation returns either a class path or a script that starts a server.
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
			if jars, _ := filepath.Glob(filepath.Join(dir, "zookeeper-[0-9]*.jar")); len(jars) > 0 { // the pattern is valid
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
	return "", "", fmt.Errorf("ZooKeeper not found in %s: install it (Debian: apt install zookeeper) or set -bin to the directory "+
		"of its jar files", strings.Join(defaultPaths, ", "))
}

// serverConfig returns a server's configuration, with its own listen address and the advertised
// addresses of its peers. A server always announces its listen address for elections, so election
// connections bypass any proxies.
func serverConfig(n *process.Node) string {
	var c strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&c, format+"\n", args...) }
	line("dataDir=%s", filepath.Join(n.Dir, "data"))
	line("tickTime=500\ninitLimit=20\nsyncLimit=4")
	line("maxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=srvr")
	host, port := process.HostPort(n.Listen(clientPort))
	line("clientPortAddress=%s\nclientPort=%s", host, port)
	if len(n.All) == 1 {
		return c.String()
	}
	for _, m := range n.All {
		at := m.Addr
		if m.ID == n.ID {
			at = m.Listen
		}
		host, port := process.HostPort(at(followerPort))
		_, elections := process.HostPort(at(electionPort))
		line("server.%d=%s:%s:%s", m.ID, host, port, elections)
	}
	return c.String()
}

// These configurations send the server's log to stdout, for either logging library.
const (
	log4j = `log4j.rootLogger=INFO, OUT
log4j.appender.OUT=org.apache.log4j.ConsoleAppender
log4j.appender.OUT.layout=org.apache.log4j.PatternLayout
log4j.appender.OUT.layout.ConversionPattern=%d{ISO8601} %-5p %m%n
`
	logback = `<configuration>
  <appender name="OUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%d{ISO8601} %-5p %m%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="OUT"/></root>
</configuration>
`
)

// Leads reports whether the node considers itself the leader.
func (adapter) Leads(ctx context.Context, n *process.Node) (bool, error) {
	var conn tcp.Conn
	defer conn.Close()
	if err := conn.Dial(ctx, n.Addr(clientPort)); err != nil {
		return false, err
	}
	if _, err := conn.Write([]byte("srvr")); err != nil {
		return false, err
	}
	response, err := io.ReadAll(&conn)
	return strings.Contains(string(response), "Mode: leader"), err
}

// Reads returns the supported read modes.
func (adapter) Reads() []process.Read {
	return []process.Read{
		{Name: "local", About: "default; reads the node's local state, which may be stale"},
		{Name: syncFirst, About: "syncs with the leader before each read"},
	}
}

const syncFirst = "sync"
