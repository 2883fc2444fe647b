// Package sentry is a stub that replaces github.com/getsentry/sentry-go, which adds over a dozen
// packages to a first build. Pebble's package of errors can send reports to Sentry, but only in a
// program that has configured a client. Ordeal has none, so the real package would do nothing either.
package sentry

// Frame is one call of a Stacktrace.
type Frame struct {
	Module, Function  string
	AbsPath, Filename string
	Lineno            int
	InApp             bool
}

// Stacktrace is the stack of an error.
type Stacktrace struct{ Frames []Frame }

// Exception is one error of an Event.
type Exception struct {
	Module, Type, Value string
	Stacktrace          *Stacktrace
}

// Event is the report of an error.
type Event struct {
	Message, ServerName string
	Exception           []Exception
	Extra               map[string]any
	Tags                map[string]string
}

// NewEvent returns an empty report.
func NewEvent() *Event { return &Event{Extra: map[string]any{}, Tags: map[string]string{}} }

// CaptureEvent returns nil, which means that no report was sent.
func CaptureEvent(*Event) (id *string) { return nil }
