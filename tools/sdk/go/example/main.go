package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"vortexnetfs.example/vortex"
)

func main() {
	ctx, addresses := context.Background(), strings.Split(os.Getenv("VORTEX_ADDRESSES"), ",")
	client, err := vortex.NewClient(vortex.Options{Addresses: addresses, Key: os.Getenv("VORTEX_ACCESS_KEY"), Plaintext: true})
	check(err)
	defer client.Close()
	_, err = client.Store(ctx, "/draft.txt", strings.NewReader("hello"))
	check(err)
	check(client.Rename(ctx, "/draft.txt", "/hello.txt"))
	text, err := client.ReadFile(ctx, "/hello.txt")
	check(err)
	fmt.Println(string(text))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
