// Package wait has the timeouts, retries and background goroutines of code that runs on the wall
// clock. In a simulated run of a server, that clock is simulated too.
package wait
