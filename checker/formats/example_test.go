package formats_test

import (
	"fmt"
	"log"
	"strings"

	"ordeal/checker"
	"ordeal/checker/formats"
)

// This example checks a Jepsen history in which a read misses an acknowledged write.
func Example() {
	const history = `
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value nil}
`
	file, err := formats.Read(strings.NewReader(history), formats.Auto)
	if err != nil {
		log.Fatal(err)
	}
	model := formats.ModelFor(file)
	result, err := formats.Check(file, model, checker.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(file.Format, model.Name, result.Verdict)
	// Output: edn register FAIL
}
