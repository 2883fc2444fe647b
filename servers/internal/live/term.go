package live

import "context"

// termKey is the key of the variable in a context that receives a node's term.
type termKey struct{}

// WithTerm returns a context whose call stores the term that it learns in *term.
func WithTerm(ctx context.Context, term *uint64) context.Context {
	return context.WithValue(ctx, termKey{}, term)
}

// SetTerm sets the variable of WithTerm, if ctx has one.
func SetTerm(ctx context.Context, term uint64) {
	if variable, ok := ctx.Value(termKey{}).(*uint64); ok {
		*variable = term
	}
}
