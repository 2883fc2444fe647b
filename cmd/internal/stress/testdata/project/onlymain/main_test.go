// Package onlymain does all of its work in TestMain.
package onlymain

import (
	"os"
	"testing"
)

func TestMain(*testing.M) { os.Exit(len(os.Getenv("BROKEN"))) }
