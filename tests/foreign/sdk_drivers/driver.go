// The commands of sdk_cases.py, through the Go SDK.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"testing/fstest"

	"google.golang.org/grpc/metadata"

	"vortexnetfs.example/vortex"
	pb "vortexnetfs.example/vortex/vortexpb"
)

var (
	// As in a server that passes on the metadata of its own clients. The SDK must not use them.
	ctx    = metadata.AppendToOutgoingContext(context.Background(), "authorization", "other", "vortex-operation-id", "other")
	client = must(vortex.NewClient(vortex.Options{
		Addresses: strings.Split(os.Getenv("VORTEX_ADDRESSES"), ","), Key: os.Getenv("VORTEX_ACCESS_KEY"),
		Plaintext: os.Getenv("VORTEX_TLS") == ""}))
	unlock func() error
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func text(word string) string   { return string(must(hex.DecodeString(word))) }
func number(word string) uint64 { return must(strconv.ParseUint(word, 10, 64)) }

func execute(command, path string, words []string) (answer []any) {
	switch command {
	case "store":
		local := must(os.Open(text(words[0])))
		defer local.Close()
		var only []vortex.Condition
		if words[1] == "absent" {
			only = append(only, vortex.IfAbsent())
		} else if words[1] != "any" {
			only = append(only, vortex.IfVersion(number(words[1])))
		}
		return []any{must(client.Store(ctx, path, local, only...)).Version}
	case "fetch":
		file, local := must(client.Open(ctx, path)), must(os.Create(text(words[0])))
		defer file.Close()
		defer local.Close()
		must(io.Copy(local, file))
	case "read":
		file := must(client.Open(ctx, path))
		defer file.Close()
		must(file.Seek(int64(number(words[0])), io.SeekStart))
		return []any{hex.EncodeToString(must(io.ReadAll(io.LimitReader(file, int64(number(words[1]))))))}
	case "stat":
		info, kind := must(client.Stat(ctx, path)), "file"
		if info.Type == pb.FileType_FILE_TYPE_DIRECTORY {
			kind = "directory"
		}
		return []any{kind, info.Size, info.Version}
	case "list":
		for _, entry := range must(fs.ReadDir(client.FS(ctx, path), ".")) {
			answer = append(answer, hex.EncodeToString([]byte(entry.Name())))
		}
	case "append":
		must(client.Append(ctx, path, strings.NewReader(text(words[0]))))
	case "write":
		must(client.WriteAt(ctx, path, number(words[0]), strings.NewReader(text(words[1]))))
	case "resize":
		check(client.Truncate(ctx, path, number(words[0])))
	case "mkdir":
		check(client.Mkdir(ctx, path))
	case "rename":
		mode := pb.RenameMode(pb.RenameMode_value["RENAME_MODE_"+strings.ToUpper(words[1])])
		must(client.Files.Rename(ctx, &pb.RenameRequest{Path: path, To: text(words[0]), Mode: mode}))
	case "copy":
		check(client.Copy(ctx, path, text(words[0])))
	case "remove":
		check(client.Remove(ctx, path))
	case "rmdir":
		check(client.RemoveDirectory(ctx, path))
	case "rmtree":
		check(client.RemoveTree(ctx, path))
	case "snapshot":
		must(client.Files.CreateSnapshot(ctx, &pb.SnapshotRequest{Path: path, Name: text(words[0])}))
	case "trylock":
		unlock = must(client.Lock(ctx, path, vortex.LockOptions{NoWait: true}))
	case "unlock":
		check(unlock())
	case "fstest":
		check(fstest.TestFS(client.FS(ctx, path), text(words[0])))
	default:
		panic(command)
	}
	return answer
}

func serve(line string) {
	defer func() {
		var failure *vortex.Error
		thrown := recover()
		if err, _ := thrown.(error); errors.As(err, &failure) {
			fmt.Println("error", failure.Code)
		} else if thrown != nil {
			panic(thrown)
		}
	}()
	words := append(strings.Fields(line), "")
	fmt.Println(append([]any{"ok"}, execute(words[0], text(words[1]), words[2:])...)...)
}

func main() {
	input := bufio.NewScanner(os.Stdin)
	for input.Buffer(nil, 8<<20); input.Scan(); {
		serve(input.Text())
	}
}
