// Package hook is added, under the package's own name, to each package of a server that has
// failpoints. Its identifiers have a prefix so that they do not collide with those of the package,
// and it must compile under the oldest language version that a go.mod file may name.
//
// The harness arms failpoints through a file, which therefore outlives a process. The hook reports
// on standard error. See failpoints.go in package process for the other side.
package hook

import (
	ordealFmt "fmt"
	ordealMath "math"
	ordealRand "math/rand/v2"
	ordealOS "os"
	ordealStrings "strings"
	ordealSync "sync"
	ordealTime "time"
)

const (
	// ordealPollInterval is the age at which the file is read again.
	ordealPollInterval = 20 * ordealTime.Millisecond
	// ordealCrashWait is how long a goroutine waits for the harness to end the process.
	ordealCrashWait = ordealTime.Second
	// A failpoint that is hit n times per "rare" interval fires with probability n^-ordealBias per
	// hit. An exponent above 1 makes it fire less often per second the more often it is hit.
	ordealBias = 1.5
	// A random delay is log-uniform, and shorter than the maximum by up to one of these factors.
	ordealRareSpread     = 10
	ordealFrequentSpread = 1000
)

// ordealArm is an armed failpoint.
type ordealArm struct {
	// serial identifies the fault.
	serial int64
	// hits counts this process's hits since the fault began.
	hits int64
	// nth is the number of the hit at which the failpoint fires.
	nth int64
	// rare, unless it is 0, also makes the failpoint fire at random.
	rare ordealTime.Duration
	// delay is 0 for a crash.
	delay ordealTime.Duration
}

var (
	// ordealFile is "" if the server runs outside of a test. Failpoints then do nothing.
	ordealFile  = ordealOS.Getenv("ORDEAL_FAILPOINTS")
	ordealStart = ordealTime.Now()

	// ordealMutex guards the variables below.
	ordealMutex ordealSync.Mutex
	// ordealPolled is the uptime at the last read of the file. The first hit always reads it.
	ordealPolled = -ordealPollInterval
	// ordealText is the content of the file at that time.
	ordealText string
	// ordealArms holds the parsed lines of ordealText, by failpoint.
	ordealArms map[string]*ordealArm
	// ordealHits counts all hits of each failpoint in this process, whether armed or not.
	ordealHits = map[string]float64{}
)

// ordealFailpoint is called at each failpoint. It holds no lock while it sleeps, so other
// goroutines can overtake this one.
func ordealFailpoint(name string) {
	if ordealFile != "" {
		ordealTime.Sleep(ordealHit(name))
	}
}

// ordealHit records a hit and returns the time to sleep.
func ordealHit(name string) ordealTime.Duration {
	ordealMutex.Lock()
	defer ordealMutex.Unlock()
	uptime := ordealTime.Since(ordealStart)
	if uptime-ordealPolled >= ordealPollInterval {
		ordealPolled = uptime
		ordealPoll()
	}
	ordealHits[name]++
	if ordealHits[name] == 1 {
		ordealFmt.Fprintln(ordealOS.Stderr, "ordeal-failpoint", name, "reached")
	}
	arm := ordealArms[name]
	if arm == nil {
		return 0
	}
	chance := 0.0
	spread := float64(ordealFrequentSpread)
	arm.hits++
	if arm.hits == arm.nth {
		chance = 1
	} else if arm.rare > 0 {
		chance = ordealMath.Pow(uptime.Seconds()/ordealHits[name]/arm.rare.Seconds(), ordealBias)
	}
	switch {
	case ordealRand.Float64() >= chance:
		return 0
	case arm.delay == 0:
		ordealFmt.Fprintln(ordealOS.Stderr, "ordeal-failpoint", name, "crash")
		return ordealCrashWait
	case arm.rare == 0:
		spread = 1
	case chance >= 1:
		spread = ordealRareSpread
	}
	delay := ordealTime.Duration(float64(arm.delay) / ordealMath.Pow(spread, ordealRand.Float64()))
	ordealFmt.Fprintln(ordealOS.Stderr, "ordeal-failpoint", name, delay.Round(ordealTime.Microsecond))
	return delay
}

// ordealPoll reads the file, which has one line for each armed failpoint.
func ordealPoll() {
	text, _ := ordealOS.ReadFile(ordealFile) // the file does not exist until a failpoint is armed
	if string(text) == ordealText {
		return
	}
	before := ordealArms
	ordealText = string(text)
	ordealArms = map[string]*ordealArm{}
	for lines := ordealStrings.NewReader(ordealText); ; {
		name, arm := "", &ordealArm{}
		if _, err := ordealFmt.Fscanln(lines, &name, &arm.serial, &arm.nth, &arm.rare, &arm.delay); err != nil {
			return
		}
		if old := before[name]; old != nil && old.serial == arm.serial {
			arm.hits = old.hits
		}
		ordealArms[name] = arm
	}
}
