package shrink_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"ordeal/harness/shrink"
)

// The bug in this example needs at least two clients.
func ExampleShrinker() {
	s := shrink.Shrinker[shrink.Common, shrink.Outcome]{
		Run: func(_ context.Context, configs []shrink.Common, fits func(*shrink.Outcome) bool) (int, *shrink.Outcome, error) {
			for i, c := range configs {
				if o := (&shrink.Outcome{Failed: c.Clients >= 2, Kind: "lost update"}); fits(o) {
					return i, o, nil
				}
			}
			return 0, nil, nil
		},
		With:    func(_, common shrink.Common) shrink.Common { return common },
		Outcome: func(o *shrink.Outcome) shrink.Outcome { return *o },
	}
	large := shrink.Common{Duration: 10 * time.Second, Clients: 16}
	from := shrink.Found[shrink.Common, shrink.Outcome]{Config: large, Summary: &shrink.Outcome{Failed: true, Kind: "lost update"}}
	small, err := s.Shrink(context.Background(), from, large)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(small.Config.Clients, "clients for", small.Config.Duration)
	// Output: 2 clients for 20ms
}
