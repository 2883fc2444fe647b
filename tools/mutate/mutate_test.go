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
	const want = "[p.go:4: f: true: a < b p.go:4: f: false: a < b p.go:4: f: bound: a < b p.go:5: f: omit: a++]"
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
