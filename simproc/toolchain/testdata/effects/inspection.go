package main

import (
	"math"
	"time"
	_ "unsafe" // for go:linkname
)

//go:linkname seconds sim.Seconds
var seconds float64

// runTimes prints by how much the clock for debuggers advances during a sleep.
func runTimes() {
	before := seconds
	time.Sleep(90 * time.Second)
	show("seconds", math.Round(seconds-before))
}
