// Package apigen fills requests from a schema, so that a test exercises every field of an API.
//
// A [Generator] takes its schema from protobuf descriptors, and so covers fields that are added
// later. [FillObject] takes a table of fields, for an API that has no descriptors, such as one of
// JSON objects. Both have a variant that changes a few fields of an existing request.
//
// The caller supplies pools of meaningful values, such as keys and timestamps. Values are chosen
// independently, so small pools yield duplicate keys and reversed ranges. A [Swarm] leaves a part of
// the fields unset in all requests of a run.
//
// A request depends only on the swarm, the pools and the random numbers that are passed for it. It
// therefore stays the same when shrinking removes other requests.
package apigen
