// Package vortex is a client of the distributed file system VortexNetFS, over gRPC.
package vortex

//go:generate protoc -I../../grpc --go_out=paths=source_relative:vortexpb --go-grpc_out=paths=source_relative:vortexpb vortex.proto

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	pb "vortexnetfs.example/vortex/vortexpb"
)

// Options say how to reach a cluster.
type Options struct {
	Addresses []string      // the gRPC addresses of some nodes
	Key       string        // an access key
	TLS       *tls.Config   // default: trust the certificates of the system
	Plaintext bool          // encrypt nothing
	RetryFor  time.Duration // after the first failure of a call; default: 30 s, at most 2 minutes
}

// Client is a connection to a cluster, for any number of goroutines. Paths are absolute.
type Client struct {
	// Files and Admin have all methods of vortex.proto. Those without streams are retried, and fail with *Error.
	Files pb.FilesClient
	Admin pb.AdminClient
	nodes *nodes
}

// NewClient returns at once. A wrong address or key makes the first call fail.
func NewClient(options Options) (*Client, error) {
	if len(options.Addresses) == 0 || options.RetryFor < 0 || options.RetryFor > 2*time.Minute {
		return nil, errors.New("vortex: a client needs an address, and RetryFor of at most 2 minutes")
	}
	if options.RetryFor == 0 {
		options.RetryFor = 30 * time.Second
	}
	security := grpc.WithTransportCredentials(credentials.NewTLS(options.TLS))
	if options.Plaintext {
		security = grpc.WithInsecure()
	}
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	reconnect.Backoff.MaxDelay = time.Second
	n := &nodes{key: strings.TrimSpace(options.Key), timeout: options.RetryFor}
	c := &Client{pb.NewFilesClient(n), pb.NewAdminClient(n), n}
	for _, address := range options.Addresses {
		conn, err := grpc.Dial(address, security, grpc.WithConnectParams(reconnect), grpc.WithWriteBufferSize(256<<10),
			grpc.WithReadBufferSize(256<<10), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64<<20)),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}))
		if err != nil {
			c.Close()
			return nil, err
		}
		n.all = append(n.all, &node{conn: conn})
	}
	return c, nil
}

// Close ends all calls and releases all locks.
func (c *Client) Close() error {
	c.nodes.closed.Store(true)
	for _, each := range c.nodes.all {
		each.conn.Close()
	}
	return nil
}

func errorOnly(_ any, err error) error { return err }

// Stat describes a file, and follows symbolic links.
func (c *Client) Stat(ctx context.Context, path string) (*pb.FileInfo, error) {
	return c.Files.Stat(ctx, &pb.StatRequest{Path: path})
}

// Truncate shortens a file, or extends it with a hole.
func (c *Client) Truncate(ctx context.Context, path string, size uint64) error {
	return errorOnly(c.Files.Resize(ctx, &pb.ResizeRequest{Path: path, Size: size}))
}

// Mkdir creates a directory.
func (c *Client) Mkdir(ctx context.Context, path string) error {
	return errorOnly(c.Files.MakeDirectory(ctx, &pb.MakeDirectoryRequest{Path: path}))
}

// MkdirAll creates a directory and its parents, unless they exist.
func (c *Client) MkdirAll(ctx context.Context, path string) error {
	return errorOnly(c.Files.MakeDirectory(ctx, &pb.MakeDirectoryRequest{Path: path, Parents: true}))
}

// Rename moves a file or directory atomically, and replaces what has the new name. Files.Rename has other modes.
func (c *Client) Rename(ctx context.Context, path, to string) error {
	return errorOnly(c.Files.Rename(ctx, &pb.RenameRequest{Path: path, To: to}))
}

// Copy copies a file without transferring data.
func (c *Client) Copy(ctx context.Context, path, to string) error {
	return errorOnly(c.Files.Copy(ctx, &pb.CopyRequest{Path: path, To: to}))
}

// Remove removes anything but a directory.
func (c *Client) Remove(ctx context.Context, path string) error {
	return errorOnly(c.Files.Remove(ctx, &pb.RemoveRequest{Path: path}))
}

// RemoveDirectory removes an empty directory.
func (c *Client) RemoveDirectory(ctx context.Context, path string) error {
	return errorOnly(c.Files.RemoveDirectory(ctx, &pb.PathRequest{Path: path}))
}

// RemoveTree removes a directory with its contents.
func (c *Client) RemoveTree(ctx context.Context, path string) error {
	return errorOnly(c.Files.RemoveTree(ctx, &pb.PathRequest{Path: path}))
}

// LockOptions are those of an exclusive lock that waits, by default.
type LockOptions struct {
	Shared bool
	NoWait bool // fail with ErrInUse
}

// Lock takes an advisory lock, and creates a missing file. The lock ends with the context, or with unlock, which fails
// with ErrExpired if it was lost before.
func (c *Client) Lock(ctx context.Context, path string, options LockOptions) (unlock func() error, err error) {
	var stream pb.Files_OpenClient
	var response *pb.OpenResponse
	requests := []*pb.OpenRequest{
		{Action: &pb.OpenRequest_Open{Open: &pb.OpenRequest_File{Path: path, Create: true}}},
		{Action: &pb.OpenRequest_Lock_{Lock: &pb.OpenRequest_Lock{Shared: options.Shared, Wait: !options.NoWait}}},
	}
	err = c.nodes.run(ctx, path, func(a *attempt) (err error) {
		if stream, err = pb.NewFilesClient(a.conn).Open(a.ctx); err != nil {
			return err
		}
		for _, request := range requests {
			stream.Send(request) // Recv returns the reason of a failure
			if response, err = stream.Recv(); err != nil {
				a.trailer = stream.Trailer()
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	unlock = func() error {
		stream.CloseSend()
		if _, err := stream.Recv(); err != io.EOF {
			return &Error{Code: ErrExpired, Path: path, Message: "the lock was lost", cause: err}
		}
		return nil
	}
	if !response.Locked {
		unlock()
		return nil, &Error{Code: ErrInUse, Path: path, Message: "the file is locked"}
	}
	return unlock, nil
}
