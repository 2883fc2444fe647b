package main

import (
	"fmt"
	"io"
	"math"
	"slices"

	"ordeal/internal/xslices"
)

// median returns the median of values, which must not be empty. It sorts them.
func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// ratio returns the median over the pairs of the store's rate divided by its peer's.
func (r rateResult) ratio() float64 {
	var ratios []float64
	for i, ours := range r.samples[0] {
		ratios = append(ratios, ours.rate/r.samples[1][i].rate)
	}
	return median(ratios)
}

// medians returns the median of one figure of the samples for each system.
func (r rateResult) medians(of func(sample) float64) pair[float64] {
	return pair[float64]{median(xslices.Map(r.samples[0], of)), median(xslices.Map(r.samples[1], of))}
}

// printRates prints a table in Markdown, and the geometric mean of its ratios.
func printRates(w io.Writer, peer string, results []rateResult) {
	if len(results) == 0 {
		return
	}
	fmt.Fprintf(w, "| call | clients | data | store, per s | %s, per s | ratio | CPU µs per call: store, %[1]s |\n", peer)
	fmt.Fprintln(w, "|-|-:|-|-:|-:|-:|-:|")
	logarithms := 0.0
	for _, r := range results {
		rate := r.medians(func(s sample) float64 { return s.rate })
		cpu := r.medians(func(s sample) float64 { return s.cpuMicros })
		fmt.Fprintf(w, "| %s%s | %d | %s | %.0f | %.0f | %.2f | %.0f, %.0f |\n", r.row.call.name, r.row.library,
			r.row.clients, r.row.data.name, rate[0], rate[1], r.ratio(), cpu[0], cpu[1])
		logarithms += math.Log(r.ratio())
	}
	fmt.Fprintf(w, "\ngeometric mean of %d ratios: %.2f\n\n", len(results), math.Exp(logarithms/float64(len(results))))
}

// printLifecycles prints a table in Markdown of the figures that both systems have.
func printLifecycles(w io.Writer, figures pair[[]figure]) {
	fmt.Fprintln(w, "| measure (less is better) | store | etcd | ratio |\n|-|-:|-:|-:|")
	for i, etcd := range figures[1] {
		ours := figures[0][i]
		fmt.Fprintf(w, "| %s | %.1f | %.1f | %.2f |\n", ours.name, ours.value, etcd.value, ours.value/etcd.value)
	}
}
