// Package failpoint compiles the failpoints of a module in, without touching its files.
//
// Crash points, and those at which an operation may fail, are comments in gofail's form. In a normal build they are
// comments and cost nothing. Planted bugs are text files in BugFolder, which a normal build does not know. Build
// translates every file that has one of these into a cache folder and returns an overlay for the go tool:
//
//	go build -overlay=FILE ./cmd/ordeal
//
// The go tool must run in the module's root (exec.Cmd.Dir), as the overlay names files by their absolute paths and is
// silently ignored for any other spelling of them. A program can tell that it was built with failpoints because
// runtime.List of go.etcd.io/gofail/runtime is not empty. Coverage (-cover) ignores overlays.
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
//
// # Writing a failpoint
//
// Inside a function, on a line of its own, the header; on the lines after it the body, commented out; then a line that
// is not a comment. The name is unique in the whole module, the type is int, string, bool or struct{}, and inside the
// body the name is a variable that holds the value the failpoint was enabled with (not for struct{}, which has none).
// By convention names begin with crash for places at which a store may lose power or stand still, and with error for
// those at which an operation may fail as well. All are struct{}: whom one strikes is decided by whoever has set up the
// store, in store.Config.Failpoint.
//
// A crash point, which asks what is to happen when runtime.Enable("crashAfterApply", "return") has switched it on:
//
//	s.engine.Commit(batch)
//	// gofail: var crashAfterApply struct{}
//	// s.at("crashAfterApply", region)
//
//	s.reply()
//
// An operation that may fail:
//
//	// gofail: var errorRead struct{}
//	// if s.at("errorRead", region) {
//	//	return errBusy
//	// }
//
// # Traps
//
// Build refuses the first four; the compiler finds the next two, at the right line, but only with the overlay.
//
//   - A comment right below the body becomes part of it: leave an empty line between.
//   - The last line of the body must not end in a comment of its own: it would swallow what is added behind it.
//   - A name that is used twice, in whatever packages, panics at the start of the program.
//   - Without the blank, //gofail: is not a failpoint at all.
//   - The body must not declare variables at its top level (x := 1), since a goto jumps over it: put it in braces.
//   - Packages that only a body uses must be used elsewhere in the file.
//   - A failpoint stays switched on after it was passed, for all stores of the process.
//   - Panic only where no lock is held and no call into a library is under way.
//
// # What a term gives
//
// return is struct{}, return(3) is int, return(true) is bool, return("x") is string; return(-3) works, fractions do
// not. In a chain a value must have brackets: return()->off works, return->off is accepted but never fires. N*term is
// N visits: 2*off->1*return(3) fires at the third visit only. A value of another type than the failpoint's prints a
// line and does nothing. Never use a percentage, which draws from the global random source, nor sleep, print or break.
package failpoint
