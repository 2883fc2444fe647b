package scaffold

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// container is a service of a Compose file.
type container struct {
	// image includes the service's overrides and mounts.
	*image
	// name is the name of the service.
	name string
	// hostname is the name that the container has for itself.
	hostname string
	// aliases lists the names and IP addresses at which others reach the container.
	aliases []string
	// local is set if the image is built from the project.
	local bool
	// scale is the number of identical instances.
	scale int
	// hostNetwork is set if other containers reach this one at localhost.
	hostNetwork bool
	// ports lists the container's ports that are published.
	ports []string
	// published maps ports of the host to ports of the container.
	published map[string]string
	// inputs lists the mount points of files and directories that the program probably reads.
	inputs []string
	// readOnly lists the inputs that the program cannot write.
	readOnly []string
	// secrets lists the mount points of secrets.
	secrets []string
	// secretSources lists the files of the host that hold secrets, which must never be copied.
	secretSources []string
	// dependencies lists the services in depends_on.
	dependencies []string
	// build is nil unless the program is a known Go package.
	build *goBuild
	// bin names the executable if build is nil. It is "" if the command is unknown.
	bin string
	// args lists the program's arguments.
	args []string
	// expanded holds the variables that a shell read before it started the program.
	expanded map[string]bool
	// notes is reported only if the container becomes part of the result.
	notes notes
}

// newContainer returns a container that overrides nothing in its image.
func newContainer(name string, im *image) *container {
	return &container{image: im, name: name, hostname: name, scale: 1, published: map[string]string{}}
}

// isToolchainVariable reports whether a variable of an image only serves to build the image.
func isToolchainVariable(name, _ string) bool {
	return strings.HasPrefix(name, "CGO_") || oneOf(name, "PATH CC DEBIAN_FRONTEND GO111MODULE GOARCH GOBIN "+
		"GOCACHE GOFLAGS GOMODCACHE GOOS GOPATH GOPRIVATE GOPROXY GOROOT GOSUMDB GOTOOLCHAIN")
}

// resolveCommand determines the program, its arguments and its environment. Among the commands of
// a script, the program is the first that is built from Go source, or else the last that is not a
// utility.
func (c *container) resolveCommand() {
	words := slices.Concat(c.entrypoint, c.cmd)
	if c.entrypoint == nil && c.needsEntrypoint() {
		c.args = words
		c.build = c.onlyBuild()
		return
	}
	s := newShell(c.image, c.hostname)
	s.start(command{words: words, env: maps.Clone(c.env), dir: c.workDir})
	c.expanded = s.expanded

	chosen := -1
	for i, candidate := range s.commands {
		build := c.program(candidate).build
		args := candidate.words[1:]
		if call := parseGoCall(candidate); call != nil {
			outputs := call.outputs(c.image, c.project.root)
			c.entries = append(c.entries, outputs...)
			if call.verb == "run" && len(outputs) > 0 {
				build = outputs[0].build
				args = call.args
			}
		}
		if build == nil && isUtility(candidate.words[0]) {
			continue
		}
		// A later call of the same program wins, because the earlier one is an initialization.
		if c.build == nil || c.build == build {
			chosen = i
			c.build = build
			c.args = args
		}
	}
	for i, other := range s.commands {
		if i != chosen {
			s.skip(other.words[0])
		}
	}
	if len(s.skipped) > 0 {
		c.notes.add("there is no shell, so these parts of a command or script are not run: %s",
			strings.Join(s.skipped, "; "))
	}
	if chosen < 0 {
		c.build = c.onlyBuild()
		return
	}
	c.adopt(s.commands[chosen])
}

// isUtility reports whether a program is a general tool for files or processes, or one that runs
// such a tool. It must not become the server, because it would act on the host.
func isUtility(program string) bool {
	name, _, _ := strings.Cut(path.Base(program), ".") // as in mkfs.ext4
	return oneOf(name, "rm rmdir unlink shred mv cp ln dd install mkdir mkfifo mknod mktemp touch truncate "+
		"chmod chown chgrp chattr setfacl find ls cat head tail tee sed awk grep sort cut tr envsubst patch "+
		"tar gzip gunzip bzip2 xz zip unzip rsync scp ssh curl wget git mount umount mkfs wipefs sync "+
		"kill pkill killall fuser ps sleep date echo printf true false reboot shutdown halt poweroff "+
		"systemctl sysctl iptables ip tc apt apt-get apk yum dnf useradd userdel adduser "+
		"xargs sudo su doas runuser chroot timeout time nice ionice setsid stdbuf flock watch busybox")
}

// needsEntrypoint reports whether cmd lacks the program, which the base image must then supply.
func (c *container) needsEntrypoint() bool {
	return len(c.cmd) == 0 || strings.HasPrefix(c.cmd[0], "-") ||
		len(c.entries) == len(c.inputs) && oneOf(c.cmd[0], "server serve agent start run")
}

// adopt takes the executable, the environment and the directory from the server's command.
func (c *container) adopt(server command) {
	c.env = server.env
	c.workDir = server.dir
	c.bin = path.Base(server.words[0])
	if c.build != nil || c.isForeign() {
		return
	}
	// The image may copy a program that was compiled outside of it.
	dirs := slices.Collect(maps.Keys(c.project.mains))
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return executableName(dir) != c.bin })
	if len(dirs) == 1 {
		c.build = &goBuild{source: dirs[0]}
	} else if source := c.program(server).source; strings.HasPrefix(readText(source), "#!") {
		c.bin = c.project.relative(source)
	} else {
		c.build = c.onlyBuild()
	}
	if c.build != nil {
		c.notes.add("assumed that %s is built from %s", c.bin, c.project.relative(c.build.source))
	}
}

// onlyBuild returns the Go program in the image, or nil unless there is exactly one.
func (im *image) onlyBuild() (only *goBuild) {
	for _, e := range im.entries {
		if e.build != nil && only != nil && e.build.source != only.source {
			return nil
		}
		only = cmp.Or(e.build, only)
	}
	return only
}

// interpreter matches the programs and base images of other languages.
var interpreter = regexp.MustCompile(`^(python[\d.]*|uv|uvicorn|java|openjdk|node|npm|ruby|dotnet|cargo|rust)$`)

// isForeign reports whether a container without a build cannot be running a Go program of the
// project.
func (c *container) isForeign() bool {
	isOwn := c.local || imageName(c.base) == "golang"
	return !isOwn || interpreter.MatchString(imageName(c.base)) || c.bin != "node" && interpreter.MatchString(c.bin)
}

var (
	// monitoring matches the names of services and images that observe a system.
	monitoring = regexp.MustCompile(`prometheus|grafana|jaeger|zipkin|otel|loki|promtail|\btempo\b|alertmanager|` +
		`exporter|cadvisor|kibana`)
	// clientName matches the names of services that use a system or stand in front of it.
	clientName = regexp.MustCompile(`(?i)client|bench|loadgen|frontend|dashboard|nginx|haproxy|envoy|traefik|ctl$|` +
		`(^|[_-])(cli|ui|tests?|tester|init|k6)$`)
	// helperName matches the names of services that belong to a system but store no user data.
	helperName = regexp.MustCompile(`controller|coordinator|balancer|gateway|proxy|router|registry`)
	// firstName matches the name of a service that the other replicas join.
	firstName = regexp.MustCompile(`leader|master|primary|seed|bootstrap`)
	// ordinal matches the parts of a name that distinguish replicas.
	ordinal = regexp.MustCompile(`[_.-]?(\d+|[A-Z]$)|[_.-][a-z]$`)
	// subcommand matches an argument that selects a role or a script.
	subcommand = regexp.MustCompile(`^[a-z][a-z_./]{2,}$`)
	// digits matches a number.
	digits = regexp.MustCompile(`\d+`)
)

// isAuxiliary reports whether the name of a service suggests that it is not part of the system.
func isAuxiliary(name string) bool {
	return monitoring.MatchString(name) || clientName.MatchString(name)
}

// stem returns a name without the parts that distinguish replicas.
func stem(name string) string { return ordinal.ReplaceAllString(name, "") }

// executable identifies the container's program.
func (c *container) executable() string {
	if c.build != nil {
		return c.build.source
	}
	return cmp.Or(c.bin, c.base)
}

// role returns the subcommand or script that the program runs, or "".
func (c *container) role() string {
	if len(c.args) > 0 && subcommand.MatchString(c.args[0]) {
		return c.args[0]
	}
	return ""
}

// replicasOf returns the containers that form a cluster with c, in the order of their nodes.
func replicasOf(c *container, all []*container) []*container {
	var group, similar []*container
	stems := map[string]bool{}
	for _, other := range all {
		if other.executable() != c.executable() || isAuxiliary(other.name) != isAuxiliary(c.name) {
			continue
		}
		sameRole := other.role() == c.role()
		if stem(other.name) == stem(c.name) || sameRole && firstName.MatchString(other.name) {
			group = append(group, other)
		}
		if sameRole && other.scale == c.scale {
			similar = append(similar, other)
			stems[stem(other.name)] = true
		}
	}
	if len(stems) == len(similar) && len(similar) > len(group) {
		group = similar // the names follow no pattern
	}
	position := func(c *container) int {
		if firstName.MatchString(c.name) {
			return -1
		}
		number, _ := strconv.Atoi(strings.Join(digits.FindAllString(c.name, -1), ""))
		return number
	}
	slices.SortStableFunc(group, func(a, b *container) int {
		return cmp.Or(position(a)-position(b), len(a.dependencies)-len(b.dependencies))
	})
	return group
}

// chooseReplicas returns the group that most likely runs the server, or nil if there is none.
func chooseReplicas(all []*container) (best []*container) {
	rank := func(group []*container) []int {
		if len(group) == 0 {
			return nil
		}
		isHelper := helperName.MatchString(group[0].name)
		return append(likelihood(group), score(!isHelper), score(len(group[0].volumes) > 0), nodeCount(group))
	}
	for _, c := range all {
		if c.isMonitoring() || !c.local && c.base == "" {
			continue // the latter is a fragment that extends another file
		}
		if group := replicasOf(c, all); slices.Compare(rank(group), rank(best)) > 0 {
			best = group
		}
	}
	return best
}

// likelihood returns the evidence that a group runs the project's server, the strongest first.
func likelihood(group []*container) []int {
	c := group[0]
	const smallestCluster = 3
	return []int{
		score(!isAuxiliary(c.name)),
		score(c.local || c.build != nil),
		min(nodeCount(group), smallestCluster),
		score(c.build != nil),
	}
}

// nodeCount returns the number of instances in a group.
func nodeCount(group []*container) (n int) {
	for _, c := range group {
		n += max(c.scale, 1)
	}
	return n
}

// score returns 1 for true and 0 for false.
func score(b bool) int {
	if b {
		return 1
	}
	return 0
}
