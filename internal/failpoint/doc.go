// Package failpoint compiles planted bugs into a module without modifying its files.
//
// Planted bugs are text files in [BugDir], which an ordinary build ignores. [Build] writes a copy
// of every source file that a bug changes, with each change guarded by a gofail failpoint, and
// returns an overlay for the go tool:
//
//	go build -overlay=FILE ./cmd/ordeal
//
// The go tool must run in the module root (exec.Cmd.Dir): the overlay names files by absolute path,
// and is silently ignored for any other spelling. Coverage (-cover) ignores overlays.
//
// The store's own failpoints need no overlay. They are declared in system/store/failpoints.go.
//
// # Planting a bug
//
// A bug is a file NAME.txt. It starts with description lines such as "wrong: ...", which the
// simulation runner reads, followed by a diff without line numbers:
//
//	wrong: append responses are sent before the entries are durable
//
//	system/store/turn.go
//	 for _, m := range pending.Send {
//	-    s.transport.enqueue(&s.sendDurable, p, m)
//	+    s.transport.enqueue(&s.sendNow, p, m)
//
// Each section starts with the path of a Go file, relative to the module root. While the bug is
// enabled, lines that start with - are skipped and lines that start with + are executed; either
// kind may be absent. Lines that start with a space or a tab are context. The context and removed
// lines must match consecutive lines at exactly one location in the file, ignoring indentation,
// comment lines and blank lines. Added lines go directly after the removed lines, or else before
// the following context line, or else after the preceding one. A bug that changes several locations
// has one section for each.
//
// Both versions are compiled into one program, so a change must consist of whole statements:
//
//   - Removed lines must not declare variables at their top level. Added lines may declare
//     variables for their own use.
//   - A function's final return cannot be removed. Add another return before it instead.
//   - Added lines can use only the packages that the file already imports.
//
// Errors from Build and from the compiler refer to lines in the bug file. [BugPoints] returns the
// failpoints that enable a bug through runtime.Enable(point, "return").
package failpoint
