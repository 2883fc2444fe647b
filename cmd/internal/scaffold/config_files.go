package scaffold

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// configText returns the content of a configuration file without comments, or "" if it is too
// large or is not text.
func configText(source string) string {
	text := commentLine.ReplaceAllString(readText(source)+"\n", "")
	if len(text) > configBytesMax || !utf8.ValidString(text) || strings.Contains(text, "\x00") {
		return ""
	}
	return trailingComment.ReplaceAllString(text, "")
}

// trailingComment matches white space and a comment at the end of a line.
var trailingComment = regexp.MustCompile(`(?m)[ \t]+(# [^"'\n]*)?$`)

// needsTemplate reports whether a file is a configuration that belongs to one node, or that
// contains host names or absolute paths. Any other file can be read from $SRC.
func (r *relocation) needsTemplate(source string) bool {
	if !isConfig(source) {
		return false
	}
	text := configText(source)
	if text == "" {
		r.notes.add(unchangedNote, r.project.relative(source))
		return false
	}
	for _, m := range pathWord.FindAllStringSubmatch(text, -1) {
		if path.IsAbs(m[1]) && strings.Trim(m[1], "/") != "" {
			return true
		}
	}
	isHost := func(word string) bool { return isLoopback(word) || r.deployment.named(word) != nil }
	return digits.MatchString(r.project.relative(source)) ||
		slices.ContainsFunc(r.volumes, func(volume string) bool { return strings.Contains(text, volume) }) ||
		slices.ContainsFunc(lexeme.FindAllString(text, -1), isHost)
}

// addFile records the content of source as the file name in $DIR, unless that file exists.
func (r *relocation) addFile(name, source string) {
	at := location{section: fileSection, name: name}
	if _, exists := r.texts[at]; !exists {
		r.add(at, configText(source))
	}
}

// addImplicitFiles adds the configuration files that the program finds in its working directory:
// mounted files and, unless an option names a configuration, those that its main package names.
func (r *relocation) addImplicitFiles() {
	files := slices.Clone(r.inputs)
	if r.build != nil && !slices.ContainsFunc(r.used, isConfig) {
		for _, goFile := range r.project.mains[r.build.source] {
			for _, m := range goString.FindAllStringSubmatch(readText(goFile), -1) {
				files = append(files, resolve(r.workDir, m[1]))
			}
		}
		for _, e := range r.entries {
			if isConfig(e.path) && r.project.mentions(path.Base(e.path)+`"`) {
				files = append(files, e.path)
			}
		}
	}
	for _, file := range files {
		if !isConfig(file) || r.uses(file) || configText(r.source(file)) == "" {
			continue
		}
		if r.isSecret(file) {
			r.notes.add(secretPathNote, file, r.sourcePath(r.source(file)))
			continue
		}
		name, inWorkDir := below(file, r.workDir)
		if !inWorkDir || name == "" || r.project.mentions(`"`+file) {
			name = "/" + r.uniqueName(path.Base(file), file)
			r.notes.add("%s is now $DIR%s; pass that path to the program", file, name)
		} else {
			r.reserve(name[1:], file)
		}
		r.used = append(r.used, file)
		r.addFile(name[1:], r.source(file))
	}
}
