package osmem

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// UnmapExecutable removes the unmodified pages of the executable from the memory of the process. The kernel maps
// a page again when it is used. Most never are: a start runs the initializers of the whole harness, and the
// kernel also maps the neighbors of each page.
func UnmapExecutable() {
	executable, err := os.Executable()
	if err != nil {
		return
	}
	mappings, _ := os.ReadFile("/proc/self/smaps") // without it, the pages only stay
	var start, end uintptr
	for line := range strings.Lines(string(mappings)) {
		switch fields := strings.Fields(line); {
		case strings.HasSuffix(line, " "+executable+"\n") && !strings.Contains(fields[1], "w"):
			_, _ = fmt.Sscanf(fields[0], "%x-%x", &start, &end)
		case fields[0] == "Anonymous:":
			// The relocations of the loader and the breakpoints of a debugger are anonymous pages.
			if fields[1] == "0" && start < end {
				_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, start, end-start, syscall.MADV_DONTNEED)
			}
			start, end = 0, 0
		}
	}
}
