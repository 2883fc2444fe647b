// Package apiclient tests the whole API of a simulated cluster with generated calls. Workloads
// behave like applications, so they use a small part of the API. The clients of this package
// generate calls of every kind with arbitrary fields, using package apigen, and compare each
// response with a model.
//
// A [Client] calls stores, and checks them against package apimodel. A [PDCaller] calls PD, and
// checks it against a model in this package. An [AdminCaller] requests splits, merges, membership
// changes and leader transfers. All of them are generators for package calls, run in procs of the
// simulator, and tolerate any fault. [CheckRegistry] sends the requests that would damage a cluster
// to a PD of its own.
package apiclient
