// Stands for an installed driver.
package redis

import (
	"fmt"
	"net"
	"strings"
)

func Call(words ...string) string {
	connection, _ := net.Dial("tcp", "redis:6379")
	defer connection.Close()
	command := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		command += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	connection.Write([]byte(command))
	answer := make([]byte, 4096)
	length, _ := connection.Read(answer)
	return strings.Split(string(answer[:length]), "\r\n")[1]
}
