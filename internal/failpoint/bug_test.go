package failpoint

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// sampleMain prints line numbers, which planting a bug must preserve.
const sampleMain = `package main

import (
	"fmt"
	"os"
	"runtime"

	gofail "go.etcd.io/gofail/runtime"
)

func line() string {
	_, file, line, _ := runtime.Caller(1)
	return fmt.Sprint(file[len(os.Args[1]):], ":", line)
}

func sum(n int) (sum int) {
	// Comments are ignored when the place
	// of a bug is searched.
	for i := range n {
		// What is added.
		sum += i

		sum++
	}
	return sum
}

func main() {
	for _, point := range os.Args[2:] {
		if err := gofail.Enable(point, "return"); err != nil {
			panic(err)
		}
	}
	fmt.Println(sum(3), line())
}
`

// TestPlantedBugs builds sampleMain with four planted changes, and checks that each takes effect
// only when its failpoint is enabled, without shifting line numbers or modifying the source tree.
func TestPlantedBugs(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	goBin, gofail := gofailDir(t)
	files := map[string]string{
		"go.mod":  goModWithGofail(gofail),
		"main.go": sampleMain,
		BugDir + "/puts-in.txt": `main.go
 func sum(n int) (sum int) {
+	more := 100
+	sum += more
+	println(line())

main.go
+		sum += 10 // a comment

 sum++
 }
`,
		BugDir + "/takes-out.txt": `wrong: numbers are left out
symptom: main.go
main.go
 	for i := range n {
-		sum += i
-		sum++

main.go
-		sum += i
+		sum -= 2 * i
`,
	}
	root := writeModule(t, files)
	before := readTree(t, root)
	overlay, points, err := Build(root, filepath.Join(root, ".cache"))
	require.NoError(t, err)
	require.Equal(t, []string{"bug_puts_in_1", "bug_puts_in_2", "bug_takes_out_1", "bug_takes_out_2"}, points)
	require.Equal(t, before, readTree(t, root), "the source tree must not change")
	bin := filepath.Join(root, "bugged")
	out, err := runCommand(root, goBin, "build", "-mod=mod", "-o", bin, "-overlay="+overlay, ".")
	require.NoError(t, err, out)
	// The program prints sum(3) and the position of its Println, line 34 of sampleMain.
	for want, on := range map[string][]string{
		"6 /main.go:34\n": nil,
		"/" + BugDir + "/puts-in.txt:5\n106 /main.go:34\n": {"bug_puts_in_1"},
		"36 /main.go:34\n": {"bug_puts_in_2"},
		"0 /main.go:34\n":  {"bug_takes_out_1"},
		"-3 /main.go:34\n": {"bug_takes_out_2"},
	} {
		out, err := runCommand(root, append([]string{bin, root}, on...)...)
		require.NoError(t, err, out)
		require.Equal(t, want, out, on)
	}
}

// TestBugDoesNotCompile checks that compiler errors refer to the line in the bug file.
func TestBugDoesNotCompile(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	goBin, gofail := gofailDir(t)
	root := writeModule(t, map[string]string{
		"go.mod": goModWithGofail(gofail), "main.go": sampleMain,
		BugDir + "/wrong.txt": "main.go\n 	for i := range n {\n+		sum += i\n+		sum += nothing\n",
	})
	overlay, _, err := Build(root, filepath.Join(root, ".cache"))
	require.NoError(t, err)
	out, err := runCommand(root, goBin, "build", "-mod=mod", "-o", filepath.Join(root, "bugged"), "-overlay="+overlay, ".")
	require.Error(t, err)
	require.Contains(t, out, BugDir+"/wrong.txt:4: undefined: nothing")
}

func TestBuildRejectsInvalidBugFiles(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                `:1: no sections: name the Go file that the bug changes, followed by the change`,
		"\n+	return\n":                    `:2: code outside a section: precede it with the path of a Go file`,
		"main.go\n":                       `:1: section has no change: prefix added lines with +`,
		"main.go\n+	return\n\n // Why.\n": `:1: section has no context: add the source line before or after the change`,
		"main.go\n+	return\n 	return sum\n+	return\n": `:4: second change in one section: start a new section with the line main.go`,
		"main.go\n+	return\n-	return sum\n":           `:3: second change in one section`,
		"main.go\n+	return\n 	return total\n":         `:1: context not found in main.go: update the section`,
		"main.go\n	}\n+	return\n":                     `:1: ambiguous context in main.go (lines 14 and 24): add more context lines`,
		"\nmain_test.go\n+	return\n }\n":              `:2: main_test.go is not a non-test Go file: use a path`,
		"main.go\n+	return\n func main() {\n":         `:1: expected declaration`,
		"main.go\n 	return sum\n+	sum = = 1\n":        `wrong.txt:3: expected operand`,
	} {
		root := writeModule(t, map[string]string{
			"main.go":             sampleMain,
			"main_test.go":        "package main\n",
			BugDir + "/wrong.txt": text,
		})
		_, _, err := Build(root, t.TempDir())
		require.ErrorContains(t, err, BugDir+"/wrong.txt", text)
		require.ErrorContains(t, err, want, text)
	}
	_, _, err := Build(writeModule(t, map[string]string{BugDir + "/Wrong_name.txt": "main.go\n"}), t.TempDir())
	require.ErrorContains(t, err, BugDir+"/Wrong_name.txt: invalid bug file name")
}

func TestBuildListsAllStaleBugsAndPlantsTheOthers(t *testing.T) {
	t.Parallel()
	root := writeModule(t, map[string]string{
		"main.go":                   sampleMain,
		BugDir + "/valid.txt":       "main.go\n-	sum++\n",
		BugDir + "/renamed.txt":     "main.go\n-	total++\n",
		BugDir + "/renamed-too.txt": "main.go\n-	total--\n",
		BugDir + "/moved.txt":       "old.go\n-	sum++\n",
		BugDir + "/moved-too.txt":   "old.go\n-	sum--\n",
		BugDir + "/empty.txt":       "",
	})
	overlay, points, err := Build(root, t.TempDir())
	for _, stale := range []string{"renamed", "renamed-too", "moved", "moved-too", "empty"} {
		require.ErrorContains(t, err, BugDir+"/"+stale+".txt:1: ")
	}
	require.FileExists(t, overlay)
	require.Equal(t, []string{"bug_valid_1"}, points)

	_, points, err = Build(root, t.TempDir(), "valid")
	require.NoError(t, err)
	require.Equal(t, []string{"bug_valid_1"}, points)
	_, _, err = Build(root, t.TempDir(), "moved")
	require.ErrorContains(t, err, "/moved.txt")
	require.NotContains(t, err.Error(), "/renamed.txt")
}
