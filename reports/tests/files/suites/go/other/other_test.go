package other

import (
	"os"
	"testing"
	"time"
)

func TestHang(t *testing.T) {
	go func() { time.Sleep(time.Hour) }()
	<-make(chan int)
}

func TestPanic(t *testing.T) { panic("no such worker") }

func TestLeak(t *testing.T) {
	answer := make(chan int)
	go func() { answer <- 1 }()
}

func TestVariable(t *testing.T) {
	if os.Getenv("SHOP_MODE") != "short" {
		t.Skip("set SHOP_MODE")
	}
}
