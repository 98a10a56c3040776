// Answers each request with a chain of hashes.
package main

import (
	"crypto/sha256"
	"log"
	"net/http"
	"os"
)

func main() {
	answer := func(writer http.ResponseWriter, _ *http.Request) {
		var sum [32]byte
		for round := 0; round < 8000; round++ {
			sum = sha256.Sum256(sum[:])
		}
		writer.Write(sum[:2])
	}
	log.Fatal(http.ListenAndServe(os.Getenv("HOST")+":"+os.Getenv("PORT"), http.HandlerFunc(answer)))
}
