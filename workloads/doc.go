// Package workloads implements the client side of a test: workloads whose recorded histories expose
// a system's bugs.
//
// A workload is blocking code that uses a world.Proc, a client and a recorder. The same code runs
// in the simulated and the real world, against any system whose client implements KV. Five rules
// determine how much a checker can detect in a history, and how long that takes:
//
//   - No value is written twice, so each read identifies its write.
//   - Most deletes are conditional, because an indeterminate unconditional delete can explain any
//     later absence.
//   - Failed conditional writes are recorded with the value that they observed.
//   - A hot key is retired and replaced after a few hundred operations, because checking time grows
//     superlinearly with the history of one key.
//   - Retired keys are read occasionally and at the end, to detect deleted or old values that
//     reappear.
package workloads
