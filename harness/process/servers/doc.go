// Package servers presents the processes of a server to the harness as one harness.System. It only
// connects the packages below harness/process/internal, and is not part of the supported API.
package servers
