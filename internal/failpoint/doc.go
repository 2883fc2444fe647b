// Package failpoint compiles planted bugs into a module without modifying its files.
//
// Planted bugs are text files in BugFolder, which an ordinary build ignores. Build writes a copy of
// every source file that a bug changes, with each change guarded by a gofail failpoint, and returns
// an overlay for the go tool:
//
//	go build -overlay=FILE ./cmd/ordeal
//
// The go tool must run in the module's root (exec.Cmd.Dir): the overlay names files by absolute
// path, and is silently ignored for any other spelling. Coverage (-cover) ignores overlays.
//
// The store's own failpoints need no overlay. They are declared in system/store/failpoints.go.
//
// # Planting a bug
//
// A bug is a file NAME.txt. It describes the bug in lines such as "wrong: ...", which package runs reads, and then says
// what the bug changes as a diff does, without numbers of lines:
//
//	wrong: append responses are sent before the entries are durable
//
//	system/store/turn.go
//	 	for _, m := range by.Send {
//	-		s.post(&s.sendDurable, p, m)
//	+		s.post(&s.sendNow, p, m)
//
// A section begins with the path of a Go file, from the module's root. Lines that begin with - are taken out while the
// bug is switched on, those that begin with + are put in; either may be missing. Lines that begin with a blank or a tab
// say where. All that stand in the product must follow one another there, and nowhere else in that file; indentation,
// comments and empty lines don't count. What is put in comes right behind what is taken out; else in front of the line
// below it, or, with none below, behind the line above it. A bug that changes several places has such a section for
// each.
//
// Both versions are compiled into one program, so a bug is made of whole statements:
//
//   - What is taken out declares no variable at its top level. What is put in may, for itself.
//   - A return can't be taken out at the end of a function. Put another one in front of it.
//   - It can use only packages that the file imports.
//
// Build says which line of a bug's file is wrong, and so does the compiler, with the overlay. OfBug names the
// failpoints that switch a bug on, by runtime.Enable(point, "return").
package failpoint
