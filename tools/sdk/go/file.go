package vortex

import (
	"context"
	"io"
	"io/fs"
	"path"

	pb "vortexnetfs.example/vortex/vortexpb"
)

// File reads a directory, or the content that a file had when it was opened: after a change, reads may fail with
// ErrPreconditionFailed. It is an fs.ReadDirFile, an io.Seeker and an io.ReaderAt.
type File struct {
	client *Client
	ctx    context.Context
	path   string
	info   *pb.FileInfo // nil: whichever content is read first
	closed bool

	position int64
	end      *uint64
	stream   pb.Files_ReadClient
	cancel   context.CancelFunc
	rest     []byte

	page *pb.ListResponse // without the entries that were returned
	last string
}

// Open opens a file or directory for reading. The context applies to all its calls.
func (c *Client) Open(ctx context.Context, path string) (*File, error) {
	info, err := c.Stat(ctx, path)
	if err != nil {
		return nil, err
	}
	return &File{client: c, ctx: ctx, path: path, info: info}, nil
}

// ReadFile returns the content of a file.
func (c *Client) ReadFile(ctx context.Context, path string) ([]byte, error) {
	f := &File{client: c, ctx: ctx, path: path}
	defer f.Close()
	return io.ReadAll(f)
}

// Stat describes the file as it was opened. Sys returns a *vortexpb.FileInfo.
func (f *File) Stat() (fs.FileInfo, error) { return fileInfo{path.Base(f.path), f.info}, nil }

// Close ends a transfer in progress.
func (f *File) Close() error {
	f.closed = true
	f.dropStream()
	return nil
}

func (f *File) dropStream() {
	if f.cancel != nil {
		f.cancel()
	}
	f.stream, f.rest = nil, nil
}

// receive gets the next piece, at another node if the stream fails.
func (f *File) receive() error {
	if f.stream != nil {
		if response, err := f.stream.Recv(); err == nil || err == io.EOF {
			f.rest = response.GetData()
			return err
		}
	}
	f.dropStream()
	ctx, cancel := context.WithCancel(f.ctx)
	f.cancel = cancel
	return f.client.nodes.run(ctx, f.path, func(a *attempt) error {
		request := &pb.ReadRequest{Path: f.path, Range: &pb.Range{Offset: uint64(f.position)}, IfEtag: f.info.GetEtag()}
		if f.end != nil {
			length := *f.end - request.Range.Offset
			request.Range.Length = &length
		}
		stream, err := pb.NewFilesClient(a.conn).Read(a.ctx, request)
		if err != nil {
			return err
		}
		for len(f.rest) == 0 {
			response, err := stream.Recv()
			if err != nil {
				a.trailer = stream.Trailer()
				return err
			}
			if f.rest = response.Data; f.info == nil {
				f.info = response.Info
			}
		}
		f.stream = stream
		return nil
	})
}

func (f *File) Read(into []byte) (int, error) {
	if f.closed {
		return 0, fs.ErrClosed
	}
	if len(f.rest) == 0 && len(into) > 0 {
		if err := f.receive(); err != nil {
			return 0, err
		}
	}
	count := copy(into, f.rest)
	f.rest, f.position = f.rest[count:], f.position+int64(count)
	return count, nil
}

// WriteTo saves io.Copy a copy of the data.
func (f *File) WriteTo(w io.Writer) (total int64, err error) {
	if f.closed {
		return 0, fs.ErrClosed
	}
	for ; err == nil; err = f.receive() {
		if len(f.rest) == 0 {
			continue
		}
		count, err := w.Write(f.rest)
		f.rest, f.position, total = f.rest[count:], f.position+int64(count), total+int64(count)
		if err != nil {
			return total, err
		}
		if len(f.rest) > 0 {
			return total, io.ErrShortWrite
		}
	}
	if err == io.EOF {
		err = nil
	}
	return total, err
}

// ReadAt transfers only the range, and may be called concurrently.
func (f *File) ReadAt(into []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, fs.ErrInvalid
	}
	end := uint64(offset) + uint64(len(into))
	part := &File{client: f.client, ctx: f.ctx, path: f.path, info: f.info, closed: f.closed, position: offset, end: &end}
	defer part.Close()
	return fill(part, into)
}

// Seek sets the position for Read.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += f.position
	case io.SeekEnd:
		offset += int64(f.info.Size)
	}
	if offset < 0 {
		return 0, fs.ErrInvalid
	}
	if offset != f.position {
		f.position = offset
		f.dropStream()
	}
	return offset, nil
}

// ReadDir returns the next entries by name, as fs.ReadDirFile describes it.
func (f *File) ReadDir(count int) (entries []fs.DirEntry, err error) {
	for count <= 0 || len(entries) < count {
		if left := f.page.GetEntries(); len(left) > 0 {
			entries = append(entries, fs.FileInfoToDirEntry(fileInfo{left[0].Name, left[0].Info}))
			f.last, f.page.Entries = left[0].Name, left[1:]
		} else if f.page != nil && !f.page.More {
			break
		} else if f.page, err = f.client.Files.List(f.ctx, &pb.ListRequest{Path: f.path, After: f.last}); err != nil {
			return entries, err
		}
	}
	if count > 0 && len(entries) == 0 {
		return nil, io.EOF
	}
	return entries, nil
}
