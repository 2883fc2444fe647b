package toolchain_test

import (
	"context"
	"log"

	"ordeal/simproc/toolchain"
)

// Build takes seconds, so this example has no checked output.
func ExampleBuild() {
	options := toolchain.Options{Package: "./cmd/server", Out: "out/server", Env: []string{"CGO_ENABLED=0"}}
	if err := toolchain.Build(context.Background(), options); err != nil {
		log.Fatal(err)
	}
}
