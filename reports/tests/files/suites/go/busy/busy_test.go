package busy

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

var never atomic.Bool

func TestSpins(t *testing.T) {
	for !never.Load() {
	}
}

func TestYields(t *testing.T) {
	for !never.Load() {
		runtime.Gosched()
	}
}

func TestHasDeadline(t *testing.T) {
	if _, has := t.Deadline(); !has {
		t.Fatal("no deadline")
	}
}

func retry() {
	for !never.Load() {
		<-time.After(time.Nanosecond)
	}
}

func TestRetries(t *testing.T) { go retry() }
