package runner

import "syscall"

func adviseHugePages(b []byte) {
	_ = syscall.Madvise(b, syscall.MADV_HUGEPAGE) // a kernel without huge pages is merely slower
}
