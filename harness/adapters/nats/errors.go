package nats

import (
	"errors"
	"net/http"
	"slices"

	"github.com/nats-io/nats.go"

	"ordeal/workloads"
)

// hasCode reports whether err wraps an error of the JetStream API with one of the codes.
func hasCode(err error, codes ...nats.ErrorCode) bool {
	r, ok := errors.AsType[*nats.APIError](err)
	return ok && slices.Contains(codes, r.ErrorCode)
}

// Error codes of requests that a server refuses, although their status is that of a server error.
const (
	invalidStreamConfig = 10052
	messageNotDeleted   = 10057
	streamNotPurged     = 10110
)

// classify marks an error as a rejection if the server blames the request.
func classify(err error) error {
	r, ok := errors.AsType[*nats.APIError](err)
	if ok && (r.Code < http.StatusInternalServerError ||
		hasCode(err, invalidStreamConfig, messageNotDeleted, streamNotPurged)) {
		return workloads.NoEffect(r)
	}
	return err
}

// isRejection reports whether an error rules out any effect.
func isRejection(err error) bool { return errors.Is(err, workloads.ErrNoEffect) }

// inconclusive hides that an error is a rejection, for a call whose earlier steps had an effect.
func inconclusive(err error) error {
	if isRejection(err) {
		return errors.New(err.Error())
	}
	return err
}
