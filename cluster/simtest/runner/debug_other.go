//go:build !linux

package runner

// allowTracing does nothing on this system.
func allowTracing() {}
