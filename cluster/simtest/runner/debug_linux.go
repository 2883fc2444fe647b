package runner

import "golang.org/x/sys/unix"

// allowTracing lets a debugger attach although it is no ancestor of this process, which Yama
// otherwise demands. See prctl(2).
func allowTracing() {
	_ = unix.Prctl(unix.PR_SET_PTRACER, unix.PR_SET_PTRACER_ANY, 0, 0, 0) // fails without Yama
}
