package spec

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// noContainers is the message for a start command that uses the given container engine.
const noContainers = "Ordeal does not run containers: %s would start them out of reach of its faults, and leave " +
	"them running. Start the server itself, with build or bin; `docker cp` extracts " +
	"an executable from an image"

// enginePattern matches a command that starts containers, also after sudo or within sh -c. It
// captures the engine. A mere argument, as in --mode docker, has no subcommand after it.
var enginePattern = regexp.MustCompile(
	`(?:^|[\s/'";&|(])((?:docker|podman|nerdctl)(?:-compose)?)\s+(?:-\S+\s+(?:\S+\s+)?)*` +
		`(?:run|start|up|exec|compose|container)\b`)

// containerEngine returns the container engine that the service's start command uses, or "".
func (s service) containerEngine() string {
	command := strings.NewReplacer("${BIN}", s.Bin.first(), "$BIN", s.Bin.first()).Replace(s.Start.text)
	if m := enginePattern.FindStringSubmatch(command); m != nil {
		return m[1]
	}
	return ""
}

// isComposeFile reports whether a document has services, but neither of the keys that every
// ordeal.yaml has.
func isComposeFile(root *yaml.Node) bool {
	return hasKey(root, "services") && !hasKey(root, "start") && !hasKey(root, "client")
}
