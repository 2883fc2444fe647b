// Package assembly presents the processes of a server to the harness as one harness.System. It only
// connects the packages below servers/internal, and is not part of the supported API.
package assembly
