package ballast

import "syscall"

// adviseHugePages asks the kernel to back the memory of b with transparent huge pages.
func adviseHugePages(b []byte) {
	_ = syscall.Madvise(b, syscall.MADV_HUGEPAGE) // a kernel without huge pages is merely slower
}
