package main

import (
	"context"
	"flag"
	"os"
	"strings"
)

func explainCommand() command {
	topics := strings.Join(lessonNames(), "|")
	return command{
		name: "explain", args: topics,
		short: "Walk through a cluster operation in a small simulated run, step by step, with pointers to the source",
		examples: `  ordeal explain split
  ordeal explain merge`,
		flags: func(*flag.FlagSet) func(context.Context, []string) error {
			return func(_ context.Context, args []string) error {
				topic, err := oneArgument("explain", "one of "+strings.Join(lessonNames(), ", "), args)
				if err != nil {
					return err
				}
				return asFailure(showLesson(topic, os.Stdout))
			}
		},
	}
}
