package cases

import (
	"fmt"
	"math"
)

// Rate counts attempts on a build that has the failure.
type Rate struct {
	// Failures is the number of attempts that had the failure.
	Failures int `json:"failures"`
	// Attempts also includes those without it, unless they lacked something that it evidently needs.
	Attempts int `json:"attempts"`
}

// String returns a text such as "12 of 40 attempts".
func (r Rate) String() string { return fmt.Sprintf("%d of %d attempts", r.Failures, r.Attempts) }

const (
	// ErrorMax bounds the probability with which a build passes the attempts that PassesNeeded demands,
	// although they fail as often as before. It does not hold for a failure that a change has moved.
	ErrorMax = 0.01
	// margin multiplies the number of attempts, so that ErrorMax also holds if a change has made the
	// failure that many times rarer.
	margin = 2
	// passesMin is the minimum number of attempts. A rate near 1 says little about how much an unrelated
	// change can lower it.
	passesMin = 20
	// passesMax is the largest result of PassesNeeded.
	passesMax = math.MaxInt32
	// A rate of one in rarestOdds counts as 0, which bounds the computation of PassesNeeded.
	rarestOdds = 100_000
)

// PassesNeeded returns the number of consecutive attempts that must pass before a build may be called
// fixed. It returns math.MaxInt32 if no attempt has failed, or almost none.
//
// This is Fisher's exact test. If the failure were as likely as before, its k occurrences would be spread
// evenly over the n earlier and the m new attempts. All would then be among the earlier ones with
// probability C(n, k) / C(n+m, k). Unlike (1 - k/n)^m, that allows for a rate that was measured too high.
func (r Rate) PassesNeeded() int {
	if r.Failures <= r.Attempts/rarestOdds {
		return passesMax
	}
	probability := 1.0
	passes := 0
	// A measurement ends at a failure, which flatters the rate a little. Half of ErrorMax allows for that.
	for probability >= ErrorMax/2 {
		passes++
		probability *= 1 - float64(r.Failures)/float64(r.Attempts+passes)
	}
	return max(passesMin, margin*passes)
}

// Exceeds reports whether a failure is evidently more frequent in r than in other: its odds are more than
// twice as high, and Fisher's exact test, one-sided, rules out chance with that probability of an error.
func (r Rate) Exceeds(other Rate, errorMax float64) bool {
	if r.Failures*(other.Attempts-other.Failures) <= 2*other.Failures*(r.Attempts-r.Failures) {
		return false
	}
	failures := r.Failures + other.Failures
	all := logChoose(r.Attempts+other.Attempts, failures)
	probability := 0.0
	for n := r.Failures; n <= min(failures, r.Attempts); n++ {
		probability += math.Exp(logChoose(r.Attempts, n) + logChoose(other.Attempts, failures-n) - all)
	}
	return probability < errorMax
}

// logChoose returns the natural logarithm of the number of ways to choose k of n things.
func logChoose(n, k int) float64 {
	logFactorial := func(n int) float64 {
		result, _ := math.Lgamma(float64(n + 1))
		return result
	}
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}
