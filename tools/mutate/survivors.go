package main

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strconv"
)

// mutantLine matches a mutant in an earlier output: its file, line, optional column and description.
var mutantLine = regexp.MustCompile(`(?m)^(?:[a-z ]+: )?(\S+\.go):(\d+):(?:(\d+):)? (.*?)\r?$`)

// readSurvivors returns the mutants that a file names, and logs those that no longer exist.
func readSurvivors(file string, all []mutant) ([]mutant, error) {
	earlier, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	selected, missing := selectMutants(string(earlier), all)
	for _, line := range missing {
		log.Printf("no such mutant: %s", line)
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("%s names no mutant of the selected code", file)
	}
	return selected, nil
}

// selectMutants returns one mutant for each that an earlier output names, and the lines that match none.
// Code may have moved since, so of several mutants with that file and description, it takes the nearest.
func selectMutants(earlier string, all []mutant) (selected []mutant, missing []string) {
	byText := map[string][]mutant{}
	for _, m := range all {
		text := m.file + ": " + m.description()
		byText[text] = append(byText[text], m)
	}
	distance := func(a, b int) int { return max(a-b, b-a) }
	for _, match := range mutantLine.FindAllStringSubmatch(earlier, -1) {
		candidates := byText[match[1]+": "+match[4]]
		if len(candidates) == 0 {
			missing = append(missing, match[0])
			continue
		}
		line, _ := strconv.Atoi(match[2])
		column, _ := strconv.Atoi(match[3]) // 0 if it is absent
		nearest := slices.MinFunc(candidates, func(a, b mutant) int {
			return cmp.Or(distance(a.line, line)-distance(b.line, line),
				distance(a.column, column)-distance(b.column, column))
		})
		if !slices.Contains(selected, nearest) {
			selected = append(selected, nearest)
		}
	}
	return selected, missing
}
