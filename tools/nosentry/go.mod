module github.com/getsentry/sentry-go

go 1.27.0
