// Package adaptertest tries an adapter before it is used: its nodes run on plain loopback, and its client has to keep
// what process.Client promises. A verdict about a system is worth no more than that.
package adaptertest
