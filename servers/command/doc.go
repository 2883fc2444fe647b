// Package command turns a servers.Adapter into a program with the flags and the output of `ordeal
// test`. Such a program only calls [Main].
//
// The program builds the server if necessary, chooses real or simulated time, checks the setup, and
// then leaves the search to package search. It performs each run in a process of its own. All
// processes and their data are cleaned up when it ends, even if it is killed.
package command
