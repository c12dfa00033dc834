package vortex

import (
	"context"
	"io/fs"
	"path"
	"time"

	pb "vortexnetfs.example/vortex/vortexpb"
)

// FS returns a directory as a file system, for fs.WalkDir, http.FS and the like. Like os.DirFS, it follows symbolic
// links out of the directory, as far as the key allows.
func (c *Client) FS(ctx context.Context, directory string) fs.FS {
	return fileSystem{c, ctx, directory}
}

type fileSystem struct {
	client    *Client
	ctx       context.Context
	directory string
}

func (s fileSystem) Open(name string) (fs.File, error) {
	if !fs.ValidPath(name) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	file, err := s.client.Open(s.ctx, path.Join(s.directory, name))
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return file, nil
}

var typeBits = map[pb.FileType]fs.FileMode{
	pb.FileType_FILE_TYPE_DIRECTORY:        fs.ModeDir,
	pb.FileType_FILE_TYPE_SYMLINK:          fs.ModeSymlink,
	pb.FileType_FILE_TYPE_FIFO:             fs.ModeNamedPipe,
	pb.FileType_FILE_TYPE_SOCKET:           fs.ModeSocket,
	pb.FileType_FILE_TYPE_CHARACTER_DEVICE: fs.ModeDevice | fs.ModeCharDevice,
	pb.FileType_FILE_TYPE_BLOCK_DEVICE:     fs.ModeDevice,
}

type fileInfo struct {
	name string
	info *pb.FileInfo
}

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Size() int64        { return int64(i.info.Size) }
func (i fileInfo) Mode() fs.FileMode  { return fs.FileMode(i.info.Mode).Perm() | typeBits[i.info.Type] }
func (i fileInfo) ModTime() time.Time { return i.info.Modified.AsTime() }
func (i fileInfo) IsDir() bool        { return i.Mode().IsDir() }
func (i fileInfo) Sys() any           { return i.info }
