// Counts visits in Redis, with a lost update.
package main

import (
	"net/http"
	"redis"
	"strconv"
)

// The compiler inlines it.
func store(count string) {
	redis.Call("SET", "visits", count)
}

func countVisit(_ http.ResponseWriter, request *http.Request) {
	if request.Method == "POST" {
		count, _ := strconv.Atoi(redis.Call("GET", "visits"))
		store(strconv.Itoa(count + 1))
	}
}

func main() {
	http.ListenAndServe(":8000", http.HandlerFunc(countVisit))
}
