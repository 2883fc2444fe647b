package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const example = `package p

func f(a, b int) {
	if a < b {
		a++
	}
	if a == 0 {
		panic("zero")
	}
}
`

// instrumentExample returns the mutants of example, and its source with those of the given changes.
func instrumentExample(t *testing.T, changes ...string) (source string, all []mutant) {
	t.Helper()
	_, all, err := instrument("p.go", []byte(example), nil /* earlier */, nil /* isSelected */)
	if err != nil {
		t.Fatal(err)
	}
	isSelected := map[int]bool{}
	for _, m := range all {
		isSelected[m.id] = slices.Contains(changes, m.change)
	}
	text, _, err := instrument("p.go", []byte(example), nil /* earlier */, isSelected)
	if err != nil {
		t.Fatal(err)
	}
	return string(text), all
}

func TestMutantsOfAFunction(t *testing.T) {
	_, all := instrumentExample(t)
	const want = "[p.go:4:5: f: true: a < b p.go:4:5: f: false: a < b p.go:4:5: f: bound: a < b p.go:5:3: f: omit: a++]"
	if got := fmt.Sprint(all); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlySelectedMutantsAreInserted(t *testing.T) {
	if source, _ := instrumentExample(t); source != example {
		t.Errorf("without mutants, the source is\n%s", source)
	}
	source, _ := instrumentExample(t, changeTrue, changeBound)
	const want = "if mutant.Condition(1, 2, mutant.Compare(3, a , \"<\", b)) {\n\t\ta++\n"
	if !strings.Contains(source, want) {
		t.Errorf("the source lacks %q:\n%s", want, source)
	}
}

// TestDrawOutlastsChangesOfOtherCode checks that the scores of two commits can be compared.
func TestDrawOutlastsChangesOfOtherCode(t *testing.T) {
	var before []mutant
	for i := range 100 {
		before = append(before, mutant{id: i + 1, line: i, code: fmt.Sprint("x", i)})
	}
	codes := func(mutants []mutant) (texts []string) {
		for _, m := range mutants {
			texts = append(texts, m.code)
		}
		return texts
	}
	drawn := codes(draw(before, 7 /* seed */, 10))

	var after []mutant
	for _, m := range slices.Backward(before) {
		if m.id%2 == 0 || slices.Contains(drawn, m.code) {
			after = append(after, mutant{id: len(after) + 1, line: m.line + 3, code: m.code})
		}
	}
	if got := codes(draw(after, 7 /* seed */, 20)); !slices.Equal(got[:10], drawn) {
		t.Errorf("the larger draw %v does not begin with %v", got, drawn)
	}
	if got := codes(draw(before, 8 /* seed */, 10)); slices.Equal(got, drawn) {
		t.Errorf("two seeds have drawn %v", got)
	}
}

func TestEachLineSelectsOneSurvivor(t *testing.T) {
	all := []mutant{
		{id: 1, file: "a.go", line: 10, column: 2},
		{id: 2, file: "a.go", line: 20, column: 2},
		{id: 3, file: "a.go", line: 20, column: 30},
		{id: 4, file: "b.go", line: 20, column: 2},
	}
	for i := range all {
		all[i].function, all[i].change, all[i].code = "f", changeTrue, "ok"
	}
	for _, m := range all {
		selected, missing := selectMutants(fmt.Sprintf("no effect: %s\n\tdetail\n", m), all)
		if !slices.Equal(selected, []mutant{m}) || missing != nil {
			t.Errorf("%s selects %v, and lacks %v", m, selected, missing)
		}
	}
	selected, missing := selectMutants("a.go:13: f: true: ok\nc.go:20:2: f: true: ok\n", all)
	if !slices.Equal(selected, all[:1]) || len(missing) != 1 {
		t.Errorf("a moved and a deleted mutant select %v, and lack %v", selected, missing)
	}
}

func TestOnlyTheVerdictFailFindsAMutant(t *testing.T) {
	ended := func(verdict, hash string) outcome {
		return outcome{stdout: fmt.Appendf(nil, `{"verdict":%q,"trace_hash":%q}`, verdict, hash)}
	}
	for _, c := range []struct {
		outcomes []outcome
		want     string
	}{
		{nil, notReached},
		{[]outcome{ended("OK", "same")}, noEffect},
		{[]outcome{ended("OK", "other"), ended("OK", "same")}, missed},
		{[]outcome{ended("INCONCLUSIVE", "other"), ended("OK", "other")}, noVerdict},
		{[]outcome{{code: 2}}, noVerdict},
		{[]outcome{{code: -1, timedOut: true}}, noVerdict},
		{[]outcome{{code: 2}, ended("FAIL", "other")}, found},
	} {
		var runs []*test
		for range c.outcomes {
			runs = append(runs, &test{traceHash: "same"})
		}
		got := search(runs, func(run *test) outcome { return c.outcomes[slices.Index(runs, run)] })
		if got.status != c.want {
			t.Errorf("the outcomes %+v give %+v, want %s", c.outcomes, got, c.want)
		}
	}
}
