package vortex

import (
	"io/fs"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Code is the reason of an Error. Test it with errors.Is(err, vortex.ErrNotEmpty).
type Code string

// The most common reasons.
const (
	ErrNotFound           Code = "not_found"
	ErrExists             Code = "exists"
	ErrPreconditionFailed Code = "precondition_failed"
	ErrNotEmpty           Code = "not_empty"
	ErrIsDirectory        Code = "is_directory"
	ErrNotDirectory       Code = "not_directory"
	ErrInvalidPath        Code = "invalid_path"
	ErrUnauthenticated    Code = "unauthenticated"
	ErrPermissionDenied   Code = "permission_denied"
	ErrInUse              Code = "in_use"
	ErrExpired            Code = "expired"
	ErrNoSpace            Code = "no_space"
	ErrQuotaExceeded      Code = "quota_exceeded"
	ErrBusy               Code = "busy"
	ErrUnreachable        Code = "unreachable"
	ErrOutcomeUnknown     Code = "outcome_unknown"
)

func (c Code) Error() string { return string(c) }

// Error is the failure of a call. It also matches the errors of io/fs, such as fs.ErrNotExist.
type Error struct {
	Code      Code
	Path      string
	Message   string
	transient bool
	cause     error
}

var standardErrors = map[Code]error{
	ErrNotFound: fs.ErrNotExist, ErrExists: fs.ErrExist, ErrInvalidPath: fs.ErrInvalid,
	ErrPermissionDenied: fs.ErrPermission, ErrUnauthenticated: fs.ErrPermission,
}

func (e *Error) Error() string        { return "vortex " + e.Path + ": " + e.Message }
func (e *Error) Is(target error) bool { return target == e.Code || target == standardErrors[e.Code] }
func (e *Error) Unwrap() error        { return e.cause }

func errorOf(failure *status.Status, trailer metadata.MD, path string) *Error {
	e := &Error{Code: "failed", Path: path, Message: failure.Message()}
	if names := trailer.Get("vortex-error"); len(names) > 0 {
		e.Code, e.transient = Code(names[0]), failure.Code() == codes.Unavailable
		return e
	}
	switch failure.Code() {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Internal, codes.Unknown:
		e.Code, e.transient = ErrUnreachable, true
	}
	return e
}
