// Package sandbox contains all processes of a run and cleans up after them. The user's process may
// be killed at any time. Within two seconds, no process, mount or file of the run remains, except
// for its report.
//
// A sandbox consists of three instances of the same program. The front process is the one that the
// user starts and interrupts. The supervisor is detached from the terminal and is the ancestor of
// all other processes. The worker performs the run. When any of the three exits, the front process
// and the supervisor kill all remaining processes and remove the directories created by
// [Sandbox.MkdirTemp]. If the kernel permits it, the supervisor and its descendants run in private
// namespaces.
//
//	func main() {
//		sandbox.Child()
//		// Parse arguments and download dependencies.
//		box, code, err := sandbox.Enter()
//		if box == nil {
//			// Report err, if any.
//			os.Exit(code)
//		}
//		// Perform the run.
//	}
package sandbox
