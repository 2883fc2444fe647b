package sandbox

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// probeFeatures tries the kernel's features, because containers and security modules restrict them
// in ways that no version number shows. refused is the reason why namespaces are unavailable, or
// "".
func probeFeatures(refused string) Features {
	return Features{
		Namespaces: refused,
		Seccomp:    runProbe(trySeccomp),
		Ptrace:     runProbe(tryPtrace),
	}
}

// namespaceErrorReason returns the reason why namespaces could not be created.
func namespaceErrorReason(err error) string {
	status, _ := os.ReadFile("/proc/self/status") // without it, the reason is less specific
	switch {
	case readSysctl("user/max_user_namespaces") == "0":
		return "disabled by user.max_user_namespaces=0"
	case readSysctl("kernel/unprivileged_userns_clone") == "0":
		return "disabled by kernel.unprivileged_userns_clone=0; change it with sysctl"
	case ProcField(status, "Seccomp:") == "2": // this process has a filter
		return "blocked by the container's seccomp profile"
	case readSysctl("kernel/apparmor_restrict_unprivileged_userns") == "1":
		return "blocked by AppArmor (Ubuntu 24.04); run sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0"
	}
	return strings.ReplaceAll(err.Error(), "\n", ": ")
}

// readSysctl returns a kernel setting by its path below /proc/sys.
func readSysctl(name string) string {
	text, _ := os.ReadFile("/proc/sys/" + name) // "" if the kernel has no such setting
	return strings.TrimSpace(string(text))
}

// runProbe runs a probe and returns its error text, or "". It uses a disposable thread because some
// probes are irreversible.
func runProbe(try func() error) string {
	if err := OnNewThread(try); err != nil {
		return err.Error()
	}
	return ""
}

// trySeccomp installs a filter with a listener on the calling thread. It cannot be removed again.
func trySeccomp() error {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("set no_new_privs: %w", err)
	}
	allow := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW}
	program := unix.SockFprog{Len: 1, Filter: &allow}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&program)))
	switch errno {
	case 0:
		return unix.Close(int(fd))
	case unix.EINVAL, unix.ENOSYS:
		return fmt.Errorf("requires Linux 5.0 or later: %w", errno)
	case unix.EBUSY:
		return fmt.Errorf("in use by the container engine: %w", errno)
	}
	return errno
}

// tryPtrace starts this program as a traced child, which stops before its first instruction.
func tryPtrace() error {
	attr := &syscall.ProcAttr{Sys: &syscall.SysProcAttr{Ptrace: true}}
	pid, err := syscall.ForkExec("/proc/self/exe", []string{"probe"}, attr)
	if err != nil {
		return err
	}
	unix.Kill(pid, unix.SIGKILL)
	_, err = syscall.Wait4(pid, nil, 0, nil)
	return err
}
