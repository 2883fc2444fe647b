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

// ReadAll takes options, and several inputs that form one history. These operations have
// nonstandard names.
func ExampleReadAll() {
	const history = `
{:process 0, :type :invoke, :f :store, :value 1}
{:process 0, :type :ok, :f :store, :value 1}
{:process 1, :type :invoke, :f :load, :value nil}
{:process 1, :type :ok, :f :load, :value 1}
`
	sources := []formats.Source{{Name: "history.edn", Reader: strings.NewReader(history)}}
	file, err := formats.ReadAll(sources, formats.Options{Ops: "store=write,load=read"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(formats.ModelFor(file).Name)
	// Output: register
}
