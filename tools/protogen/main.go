// Protogen generates Go code from the .proto files under internal/kv/proto without protoc. It compiles
// them with protocompile, passes the result to the protoc-gen-go that this module's go.mod pins,
// and writes each .pb.go next to its .proto. A second file, NAME_codec.pb.go, holds an encoder and
// a decoder for each message; see internal/kv/proto/codec.
//
// From the root of the repository:
//
//	go -C tools run ./protogen          # write
//	go -C tools run ./protogen -check   # write nothing; exit 1 and list the files that differ
//
// The output depends only on the .proto files and the pinned versions.
//
// The codecs exist because the protobuf library would take a quarter of a simulated run. vtprotobuf
// cannot generate methods for the Raft library's types, and its decoders do not report unknown
// fields. Passing messages by reference would let two nodes share memory, which can hide a bug or
// invent one, and the trace hash needs the bytes.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

// regenerate is the command that error messages recommend.
const regenerate = "go -C tools run ./protogen"

// namespace is the prefix of the .proto paths in imports and in the protobuf registry, which may
// also hold other projects' files. It matches the protobuf packages, not the Go module.
const namespace = "ordeal/"

func main() {
	root := flag.String("proto", "../internal/kv/proto",
		"directory of the .proto files, which import each other as "+namespace+"…")
	check := flag.Bool("check", false,
		"check only: list the generated files that are out of date, and exit with status 1 if there are any")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "protogen: unexpected argument %q (only flags are accepted; see -help)\n", flag.Arg(0))
		os.Exit(2)
	}
	if err := run(*root, *check); err != nil {
		fmt.Fprintln(os.Stderr, "protogen:", err)
		os.Exit(1)
	}
}

// run regenerates the code under root. With check, it changes nothing, and returns an error that
// lists the files that are out of date.
func run(root string, check bool) error {
	sources, err := filesWithSuffix(root, ".proto")
	if err != nil {
		return err
	}
	if len(sources) == 0 {
		return fmt.Errorf("no .proto file under %s: run `%s` in the root of the repository, or set -proto",
			root, regenerate)
	}
	for i := range sources {
		sources[i] = namespace + sources[i]
	}

	descriptors, err := compile(root, sources)
	if err != nil {
		return err
	}
	generated, err := generate(sources, descriptors)
	if err != nil {
		return err
	}
	changes, err := compare(root, generated)
	if err != nil {
		return err
	}

	if !check {
		return apply(root, generated, changes)
	}
	if len(changes) > 0 {
		return fmt.Errorf("generated code is out of date: %s\nrun `%s` and commit the result",
			strings.Join(changes, ", "), regenerate)
	}
	return nil
}

// filesWithSuffix returns the sorted, slash-separated paths, relative to root, of the files that
// end in suffix.
func filesWithSuffix(root, suffix string) ([]string, error) {
	var found []string
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, suffix) {
			found = append(found, path)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("find *%s under %s: %w", suffix, root, err)
	}
	slices.Sort(found)
	return found, nil
}

// compile returns the descriptors of the sources and their transitive imports, in dependency order.
func compile(root string, sources []string) ([]*descriptorpb.FileDescriptorProto, error) {
	open := func(path string) (io.ReadCloser, error) {
		return os.Open(filepath.Join(root, strings.TrimPrefix(path, namespace)))
	}
	compiler := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: open}),
		// Comments become Go doc comments.
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(context.Background(), sources...)
	if err != nil {
		return nil, fmt.Errorf("compile the .proto files under %s: %w", root, err)
	}

	// The plugin protocol requires that each file follows its imports, which a postorder walk
	// ensures.
	var ordered []*descriptorpb.FileDescriptorProto
	seen := make(map[string]bool)
	var visit func(file protoreflect.FileDescriptor)
	visit = func(file protoreflect.FileDescriptor) {
		if seen[file.Path()] {
			return
		}
		seen[file.Path()] = true
		for i := range file.Imports().Len() {
			visit(file.Imports().Get(i).FileDescriptor)
		}
		ordered = append(ordered, protoutil.ProtoFromFileDescriptor(file))
	}
	for _, file := range linker.Files(files) {
		visit(file)
	}
	return ordered, nil
}

// generate returns the content of each .pb.go by its path relative to the proto directory.
func generate(sources []string, descriptors []*descriptorpb.FileDescriptorProto) (map[string][]byte, error) {
	// The files have no go_package option, which would put the module's name into their
	// descriptors. An M parameter gives the import path of each file instead. This module is one
	// directory below the main one.
	build, _ := debug.ReadBuildInfo() // always present in a program that is built as a module
	protoPath := path.Join(path.Dir(build.Main.Path), "internal/kv/proto")
	parameter := "paths=source_relative"
	for _, source := range sources {
		dir := path.Dir(strings.TrimPrefix(source, namespace))
		parameter += ",M" + source + "=" + path.Join(protoPath, dir)
	}
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: sources, Parameter: &parameter, ProtoFile: descriptors}

	messages, err := generateMessages(request)
	if err != nil {
		return nil, err
	}
	codecs, err := generateCodecs(request, path.Join(protoPath, "codec"))
	if err != nil {
		return nil, err
	}
	generated := make(map[string][]byte)
	for _, response := range []*pluginpb.CodeGeneratorResponse{messages, codecs} {
		if response.Error != nil {
			return nil, fmt.Errorf("generate code from the .proto files: %s", response.GetError())
		}
		for _, file := range response.File {
			name := strings.TrimPrefix(file.GetName(), namespace)
			generated[name] = packageDoc.ReplaceAll([]byte(file.GetContent()), []byte("$1$2"))
		}
	}
	return generated, nil
}

// generateMessages returns the response of protoc-gen-go to a request.
func generateMessages(request *pluginpb.CodeGeneratorRequest) (*pluginpb.CodeGeneratorResponse, error) {
	input, err := proto.MarshalOptions{Deterministic: true}.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encode the request to protoc-gen-go: %w", err)
	}

	var output bytes.Buffer
	// Unlike `go tool`, `go run` obeys GOFLAGS, and so shares the packages that are already compiled.
	plugin := exec.Command("go", "run", "google.golang.org/protobuf/cmd/protoc-gen-go")
	plugin.Stdin = bytes.NewReader(input)
	plugin.Stdout = &output
	plugin.Stderr = os.Stderr
	if err := plugin.Run(); err != nil {
		return nil, fmt.Errorf("run protoc-gen-go: %w: "+
			"run protogen in the tools directory, whose go.mod pins that tool", err)
	}

	response := &pluginpb.CodeGeneratorResponse{}
	if err := proto.Unmarshal(output.Bytes(), response); err != nil {
		return nil, fmt.Errorf("decode the response of protoc-gen-go: %w", err)
	}
	return response, nil
}

// packageDoc matches a package comment and the package clause. protoc-gen-go separates them with an
// empty line, which hides the comment from go doc.
var packageDoc = regexp.MustCompile(`(?m)(^// Package .*\n(?://.*\n)*)\n(package \w+\n)`)

// compare returns the sorted paths of the files that differ from the generated code, including
// files that no .proto generates any more.
func compare(root string, generated map[string][]byte) ([]string, error) {
	present, err := filesWithSuffix(root, ".pb.go")
	if err != nil {
		return nil, err
	}
	// Start with the files that are present but no longer generated.
	changes := slices.DeleteFunc(present, func(path string) bool { return generated[path] != nil })
	for path, content := range generated {
		old, err := os.ReadFile(filepath.Join(root, path))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err != nil || !bytes.Equal(old, content) {
			changes = append(changes, path)
		}
	}
	slices.Sort(changes)
	return changes, nil
}

// apply writes or removes the changed files and prints their paths.
func apply(root string, generated map[string][]byte, changes []string) error {
	for _, path := range changes {
		content, wanted := generated[path]
		if !wanted {
			if err := os.Remove(filepath.Join(root, path)); err != nil {
				return err
			}
			fmt.Println("removed", path)
			continue
		}
		if err := os.WriteFile(filepath.Join(root, path), content, 0o644); err != nil {
			return err
		}
		fmt.Println("wrote", path)
	}
	return nil
}
