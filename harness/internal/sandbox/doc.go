// Package sandbox is the place where all processes of a trial live. They end with it, however it ends: the process that
// people started may be killed at any moment, and within two seconds nothing of the trial runs, is mounted or lies on
// disk any more but its report.
//
// Three processes stand for that, each the same program started again: the front is what people started and what they
// interrupt; the keeper is out of the terminal's reach, and everything below is its offspring; the trial does the work.
// When one of them ends, the front and the keeper end all processes that are left, and then remove the folders of
// Cell.Temporary. Where the kernel allows it, the keeper and all below live in namespaces of their own.
//
//	func main() {
//		cell.Child()
//		// … read the arguments, fetch what has to come from the network …
//		here, code, err := cell.Enter()
//		if here == nil {
//			// report err, if there is one
//			os.Exit(code)
//		}
//		// … here is the trial …
//	}
package sandbox
