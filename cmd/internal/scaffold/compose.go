package scaffold

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
)

// deployment is the content of a Compose file, or the single container of a Dockerfile.
type deployment struct {
	// file is the absolute path of the file.
	file string
	// containers holds the services that start by default, sorted by name.
	containers []*container
	// replicas holds the containers that run the server, starting with the first node.
	replicas []*container
	// notes concerns the whole file.
	notes notes
}

// readCompose reads a Compose file, together with its override file and .env.
func (p *project) readCompose(ctx context.Context, file string) (*deployment, error) {
	d := &deployment{file: file}
	model, err := p.loadModel(ctx, file, &d.notes)
	if err != nil {
		return nil, err
	}
	if disabled := model.DisabledServiceNames(); len(disabled) > 0 {
		d.notes.add("omitted services that need a profile: %s", strings.Join(disabled, ", "))
	}
	for _, name := range model.ServiceNames() {
		c := p.containerOf(model, model.Services[name])
		c.configure(model.Services[name])
		c.connect(model.Services[name])
		c.mount(model, model.Services[name])
		c.resolveCommand()
		d.containers = append(d.containers, c)
	}
	d.replicas = chooseReplicas(d.containers)
	return d, nil
}

// plainVariable matches an escaped dollar sign, or captures a variable that has no default. Group 3
// is a variable that must not be empty.
var plainVariable = regexp.MustCompile(`\$\$|\$\{(\w+)\}|\$(\w+)|\$\{(\w+):?\?`)

// secretsNote is the format of the note about a file of variables, which may be private.
const secretsNote = "values may come from %s; check for secrets before you commit this file"

// variables returns the values that a Compose file can use. They come only from .env, never from
// the process.
func (p *project) variables(file string, n *notes) (map[string]string, error) {
	envFile := path.Join(path.Dir(file), ".env")
	env, err := dotenv.UnmarshalWithLookup(readText(envFile), nil)
	if err != nil {
		return nil, fmt.Errorf("invalid syntax in %s", envFile) // err may quote a secret
	}
	if len(env) > 0 {
		n.add(secretsNote, p.relative(envFile))
	}
	env["PWD"] = path.Dir(file)
	for _, m := range plainVariable.FindAllStringSubmatch(commentLine.ReplaceAllString(readText(file), ""), -1) {
		name := cmp.Or(m[1:]...)
		if _, ok := env[name]; ok || name == "" {
			continue
		}
		if m[3] != "" {
			env[name] = "FILL_IN"
		}
		n.add("the variable %s has no default and is not in .env, so its value is %q", name, env[name])
	}
	return env, nil
}

// loadModel parses a Compose file and resolves the environment of its services.
func (p *project) loadModel(ctx context.Context, file string, n *notes) (model *types.Project, err error) {
	defer func() {
		// The loader has unchecked type assertions, some of which precede its validation.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("invalid structure: %v", cause)
		}
	}()
	logrus.SetOutput(io.Discard) // only the loader uses this logger, mostly for deprecations

	dir := path.Dir(file)
	env, err := p.variables(file, n)
	if err != nil {
		return nil, err
	}
	details := types.ConfigDetails{WorkingDir: dir, Environment: env}
	details.ConfigFiles = []types.ConfigFile{{Filename: file}}
	if override := strings.TrimSuffix(file, path.Ext(file)) + ".override" + path.Ext(file); isFile(override) {
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: override})
	}
	model, err = loader.LoadWithContext(ctx, details, func(o *loader.Options) {
		o.SetProjectName("ordeal", true)
		o.SkipConsistencyCheck = true
		o.SkipResolveEnvironment = true
		o.SkipResolveLabels = true
	})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(model.ServiceNames(), func(name string) bool { return !isAuxiliary(name) }) {
		maps.Copy(model.Services, model.DisabledServices)
		model.DisabledServices = nil
	}
	for _, name := range model.ServiceNames() {
		envFiles := model.Services[name].EnvFiles
		for i := range envFiles {
			envFiles[i].Required = false
			if !isFile(envFiles[i].Path) {
				n.add("%s is missing; add its variables to env", p.relative(envFiles[i].Path))
			} else {
				n.add(secretsNote, p.relative(envFiles[i].Path))
			}
		}
	}
	return model.WithServicesEnvironmentResolved(true)
}

// containerOf returns a container with the image of a service.
func (p *project) containerOf(model *types.Project, service types.ServiceConfig) *container {
	build := service.Build
	for _, name := range model.ServiceNames() {
		if other := model.Services[name]; service.Image != "" && imageName(other.Image) == imageName(service.Image) {
			build = cmp.Or(build, other.Build)
		}
	}
	c := newContainer(service.Name, p.newImage(service.Image))
	switch {
	case build != nil:
		dockerfile := resolve(build.Context, build.Dockerfile)
		text := cmp.Or(build.DockerfileInline, readText(dockerfile))
		if text == "" {
			c.notes.add("cannot read %s", p.relative(dockerfile))
		}
		c.image = p.buildImage(text, build.Context, build.Target, build.Args.ToMapping())
		c.local = true
	case p.isOwnImage(model, service.Image):
		c.local = true
		if len(p.dockerfiles) > 0 {
			c.image = p.standaloneImage(p.dockerfiles[0])
			c.notes.add("assumed that %s builds the image %s", p.relative(p.dockerfiles[0]), service.Image)
		}
	}
	return c
}

// stockImage matches the names of common images that other projects publish.
var stockImage = regexp.MustCompile(`^(etcd|redis|valkey|postgres|mysql|mariadb|mongo|minio|nats|consul|rabbitmq|` +
	`memcached|(cp-)?(zookeeper|kafka)|golang|python|node|openjdk|alpine|busybox|ubuntu|debian)$`)

// isOwnImage reports whether the project probably publishes an image that no service builds. More
// services must use the image than have a build, and no other candidate may be more frequent. An
// image that only one service uses must be named after the project or one of its programs.
func (p *project) isOwnImage(model *types.Project, reference string) bool {
	built := 0
	uses := map[string]int{}
	for _, s := range model.Services {
		switch {
		case isAuxiliary(s.Name) || monitoring.MatchString(s.Image):
		case s.Build != nil:
			built++
		case s.Image != "" && !stockImage.MatchString(imageName(s.Image)):
			uses[s.Image]++
		}
	}
	names := path.Base(p.root) + " " + importPath(p.root) + " " + p.list(slices.Collect(maps.Keys(p.mains)))
	if uses[reference] == 1 && !strings.Contains(strings.ToLower(names), imageName(reference)) {
		return false
	}
	return uses[reference] > built && uses[reference] == slices.Max(slices.Collect(maps.Values(uses)))
}

// configure applies the keys of a service that override its image.
func (c *container) configure(service types.ServiceConfig) {
	c.scale = service.GetScale()
	c.workDir = resolve("/", cmp.Or(service.WorkingDir, c.workDir))
	maps.DeleteFunc(c.env, isToolchainVariable)
	for _, name := range slices.Sorted(maps.Keys(service.Environment)) {
		if value := service.Environment[name]; value != nil {
			c.env[name] = *value
		} else {
			c.notes.add("omitted the variable %s, which Compose takes from your environment", name)
		}
	}
	if service.Entrypoint != nil {
		c.entrypoint = service.Entrypoint
		c.cmd = nil
	}
	if service.Command != nil {
		c.cmd = service.Command
	}
	if service.HealthCheck != nil {
		c.health = strings.Join(service.HealthCheck.Test, " ")
	}
}

// connect records the names, ports and dependencies of a service.
func (c *container) connect(service types.ServiceConfig) {
	c.hostname = cmp.Or(service.Hostname, c.name)
	c.hostNetwork = service.NetworkMode == "host"
	c.dependencies = slices.Sorted(maps.Keys(service.DependsOn))
	c.aliases = []string{c.name, service.Hostname, service.ContainerName}
	for name, network := range service.Networks {
		c.aliases = append(c.aliases, c.name+"."+name)
		if network != nil {
			c.aliases = append(c.aliases, network.Ipv4Address)
			c.aliases = append(c.aliases, network.Aliases...)
		}
	}
	c.exposed = append(c.exposed, service.Expose...)
	for _, port := range service.Ports {
		target := strconv.Itoa(int(port.Target))
		c.ports = append(c.ports, target)
		c.published[cmp.Or(port.Published, target)] = target
	}
}

// mount records the volumes, configs and secrets of a service.
func (c *container) mount(model *types.Project, service types.ServiceConfig) {
	addInput := func(target, source string) {
		c.entries = append(c.entries, entry{path: target, source: source})
		c.inputs = append(c.inputs, target)
	}
	for _, v := range service.Volumes {
		target := resolve("/", v.Target)
		if v.ReadOnly {
			c.readOnly = append(c.readOnly, target)
		}
		holdsInput := isDir(v.Source) && !dataKey.MatchString(path.Base(target)+c.project.relative(v.Source))
		if v.Type == types.VolumeTypeBind && (v.ReadOnly || holdsInput || isFile(v.Source) || isConfig(target)) {
			addInput(target, v.Source)
		} else {
			c.volumes = append(c.volumes, target)
		}
	}
	for _, config := range service.Configs {
		target := resolve("/", cmp.Or(config.Target, config.Source))
		addInput(target, model.Configs[config.Source].File)
		c.readOnly = append(c.readOnly, target)
	}
	for _, secret := range service.Secrets {
		target := resolve("/run/secrets", cmp.Or(secret.Target, secret.Source))
		addInput(target, model.Secrets[secret.Source].File)
		c.secrets = append(c.secrets, target)
	}
	for _, secret := range model.Secrets {
		if secret.File != "" {
			c.secretSources = append(c.secretSources, secret.File)
		}
	}
}
