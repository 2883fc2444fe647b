package cli

import (
	"errors"
	"io"
	"io/fs"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// storyCommand is the command that calls PrintStory.
const storyCommand = "story"

// PrintStory prints the story of an object of a failed run; see report.WriteStory. args holds the
// run's directory, and optionally the object. Every error is a usage error.
func PrintStory(w io.Writer, console *search.Console, args []string) error {
	if len(args) == 0 || len(args) > 2 {
		return runs.Usagef("story takes a run directory, and optionally an object; got %d arguments", len(args))
	}
	dir, object := args[0], ""
	if len(args) > 1 {
		object = args[1]
	}
	s, err := runs.ReadSummary(dir)
	if err != nil {
		return err
	}
	page, err := runs.ReadReportData(dir)
	if errors.Is(err, fs.ErrNotExist) && s.Verdict == checker.FAIL {
		return search.NoDetailsError(dir)
	} else if errors.Is(err, fs.ErrNotExist) {
		return runs.Usagef("the run in %s keeps no story, because its verdict was %s", dir, s.Verdict)
	} else if err != nil {
		return runs.Usagef("%w", err)
	}
	messages, err := runs.ReadMessages(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) && s.TraceHash != "":
		console.Line("the story lacks the messages; this command adds them: %s", s.Replay)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return runs.Usagef("%s: %w", dir, err)
	case len(messages) == runs.MessagesMax:
		console.Line("the story lacks the messages before %.3f s, because there were too many",
			messages[0].Sent.Seconds())
	}
	if err := report.WriteStory(w, page, messages, object); err != nil {
		return runs.Usagef("%w", err)
	}
	return nil
}
