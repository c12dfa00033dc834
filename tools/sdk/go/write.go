package vortex

import (
	"bytes"
	"context"
	"io"
	"os"
	"sync"

	pb "vortexnetfs.example/vortex/vortexpb"
)

const pieceSize, spoolMemory = 1 << 20, 8 << 20

var pieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

// Condition must hold for a write to take effect.
type Condition func(*pb.WriteTarget)

// IfAbsent makes a write fail with ErrExists if the file exists.
func IfAbsent() Condition { return func(target *pb.WriteTarget) { target.IfAbsent = true } }

// IfVersion makes a write fail with ErrPreconditionFailed if the file has another version.
func IfVersion(version uint64) Condition {
	return func(target *pb.WriteTarget) { target.IfVersion = &version }
}

// Store creates or replaces a file atomically. Data that cannot seek are collected first, so that they can be sent
// again; beyond 8 MiB in a temporary file.
func (c *Client) Store(ctx context.Context, path string, data io.Reader, only ...Condition) (*pb.FileInfo, error) {
	return c.write(ctx, &pb.WriteTarget{Path: path}, data, only)
}

// Append appends in one piece, and creates a missing file.
func (c *Client) Append(ctx context.Context, path string, data io.Reader, only ...Condition) (*pb.FileInfo, error) {
	return c.write(ctx, &pb.WriteTarget{Path: path, Position: &pb.WriteTarget_Append{Append: true}}, data, only)
}

// WriteAt overwrites a part of a file atomically.
func (c *Client) WriteAt(ctx context.Context, path string, offset uint64, data io.Reader,
	only ...Condition) (*pb.FileInfo, error) {
	return c.write(ctx, &pb.WriteTarget{Path: path, Position: &pb.WriteTarget_Offset{Offset: offset}}, data, only)
}

func (c *Client) write(ctx context.Context, target *pb.WriteTarget, data io.Reader,
	only []Condition) (*pb.FileInfo, error) {
	for _, condition := range only {
		condition(target)
	}
	if source, ok := data.(io.ReadSeeker); ok {
		if start, err := source.Seek(0, io.SeekCurrent); err == nil {
			return c.upload(ctx, target, source, start)
		}
	}
	head, err := io.ReadAll(io.LimitReader(data, spoolMemory))
	if err != nil {
		return nil, err
	}
	if len(head) < spoolMemory {
		return c.upload(ctx, target, bytes.NewReader(head), 0)
	}
	spool, err := os.CreateTemp("", "vortex-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(spool.Name())
	defer spool.Close()
	if _, err := io.Copy(spool, io.MultiReader(bytes.NewReader(head), data)); err != nil {
		return nil, err
	}
	return c.upload(ctx, target, spool, 0)
}

func (c *Client) upload(ctx context.Context, target *pb.WriteTarget, source io.ReadSeeker,
	start int64) (info *pb.FileInfo, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	piece := pieces.Get().(*[pieceSize]byte)
	defer pieces.Put(piece)
	err = c.nodes.run(ctx, target.Path, func(a *attempt) error {
		if _, err := source.Seek(start, io.SeekStart); err != nil {
			return err
		}
		stream, err := pb.NewFilesClient(a.conn).Write(a.ctx)
		if err != nil {
			return err
		}
		for first := target; !a.sent; first = nil {
			count, err := fill(source, piece[:])
			if err != nil && err != io.EOF {
				return err
			}
			a.sent = err == io.EOF
			if stream.Send(&pb.WriteRequest{Target: first, Data: piece[:count], Commit: a.sent}) != nil {
				break
			}
		}
		info, err = stream.CloseAndRecv()
		a.trailer = stream.Trailer()
		return err
	})
	return info, err
}

// fill is like io.ReadFull, but tells the end of the source from its own io.ErrUnexpectedEOF.
func fill(source io.Reader, into []byte) (count int, err error) {
	for more := 0; count < len(into) && err == nil; count += more {
		more, err = source.Read(into[count:])
	}
	return count, err
}
