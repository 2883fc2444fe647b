package fault

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNotedFieldOfAnyNameShowsItsChoice(t *testing.T) {
	d := describer{fault: reflect.ValueOf(struct{ Follower uint64 }{1})}
	field := formToken{text: "{Follower}", field: []int{0}}
	assert.Equal(t, "1", d.valueOf(field).long, "a quantity")

	d.chosen = &choices{names: map[string]string{"Follower": "s4"}}
	assert.Equal(t, "s4", d.valueOf(field).long)
}
