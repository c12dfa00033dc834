package vortex

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	jitter "math/rand"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	pb "vortexnetfs.example/vortex/vortexpb"
)

const pingAfter, pingTimeout = time.Second, 5 * time.Second

type node struct {
	conn     *grpc.ClientConn
	answered atomic.Pointer[time.Time] // nil after a failure
}

// nodes is a connection with failover and retries, by the rules in the README of the SDKs.
type nodes struct {
	all     []*node
	current atomic.Int32
	closed  atomic.Bool
	key     string
	timeout time.Duration
}

type attempt struct {
	ctx     context.Context
	conn    *grpc.ClientConn
	trailer metadata.MD // set by an action that fails
	sent    bool        // a complete change may have reached the node
}

func (n *node) try(a *attempt, action func(*attempt) error) error {
	if last := n.answered.Load(); last == nil || time.Since(*last) >= pingAfter {
		ctx, cancel := context.WithTimeout(a.ctx, pingTimeout)
		defer cancel()
		if _, err := pb.NewFilesClient(n.conn).Ping(ctx, &pb.Empty{}, grpc.Trailer(&a.trailer)); err != nil {
			return err
		}
	}
	if err := action(a); err != nil {
		return err
	}
	now := time.Now()
	n.answered.Store(&now)
	return nil
}

// run repeats the action until a node answers.
func (n *nodes) run(ctx context.Context, path string, action func(*attempt) error) (err error) {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		return err
	}
	// These replace what a server passes on from the requests of its own clients.
	headers, _ := metadata.FromOutgoingContext(ctx)
	headers = headers.Copy()
	headers.Set("authorization", "Bearer "+n.key)
	headers.Set("vortex-operation-id", hex.EncodeToString(id[:]))
	ctx = metadata.NewOutgoingContext(ctx, headers)
	var deadline time.Time
	inDoubt, pause := false, 10*time.Millisecond
	for err = fs.ErrClosed; !n.closed.Load() && (deadline.IsZero() || time.Now().Before(deadline)); {
		index := n.current.Load()
		a := &attempt{ctx: ctx, conn: n.all[index].conn}
		if err = n.all[index].try(a, action); err == nil {
			return nil
		}
		failure, remote := status.FromError(err)
		if !remote {
			break
		}
		e := errorOf(failure, a.trailer, path)
		if err = e; !e.transient {
			break
		}
		if !inDoubt && a.sent && e.Code != ErrBusy {
			inDoubt, ctx = true, metadata.AppendToOutgoingContext(ctx, "vortex-retry", "1")
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(n.timeout)
		}
		n.all[index].answered.Store(nil)
		n.current.CompareAndSwap(index, (index+1)%int32(len(n.all)))
		select {
		case <-ctx.Done():
			e.cause, deadline = ctx.Err(), time.Now()
		case <-time.After(pause/2 + time.Duration(jitter.Int63n(int64(pause/2)))):
		}
		if pause < time.Second {
			pause *= 2
		}
	}
	if inDoubt && !errors.Is(err, ErrPreconditionFailed) {
		message := "the change may have been made; the last attempt: " + err.Error()
		return &Error{Code: ErrOutcomeUnknown, Path: path, Message: message, cause: ctx.Err()}
	}
	return err
}

func onlyReads(method string) bool {
	name := protoreflect.FullName(strings.ReplaceAll(method[1:], "/", "."))
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	return err == nil &&
		found.Options().(*descriptorpb.MethodOptions).GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS
}

func (n *nodes) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	path := method
	if named, ok := request.(interface{ GetPath() string }); ok {
		path = named.GetPath()
	}
	return n.run(ctx, path, func(a *attempt) error {
		a.sent = !onlyReads(method) && ctx.Err() == nil
		all := append([]grpc.CallOption{grpc.Trailer(&a.trailer)}, options...)
		return a.conn.Invoke(a.ctx, method, request, response, all...)
	})
}

func (n *nodes) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string,
	options ...grpc.CallOption) (stream grpc.ClientStream, err error) {
	err = n.run(ctx, method, func(a *attempt) (err error) {
		stream, err = a.conn.NewStream(a.ctx, desc, method, options...)
		return err
	})
	return stream, err
}
