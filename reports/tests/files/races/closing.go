// Two goroutines stop a service. With the argument "racy", both may find its channel open, and close it.
package main

import (
	"os"
	"sync"
	"time"
)

func stop(done chan bool) {
	select {
	case <-done:
	default:
		close(done)
	}
}

func main() {
	for round := 0; round < 20; round++ {
		done, ended := make(chan bool), make(chan bool)
		var lock sync.Mutex
		for caller := 0; caller < 2; caller++ {
			go func() {
				time.Sleep(100 * time.Microsecond)
				if os.Args[1] != "racy" {
					lock.Lock()
					defer lock.Unlock()
				}
				stop(done)
				ended <- true
			}()
		}
		<-ended
		<-ended
	}
}
