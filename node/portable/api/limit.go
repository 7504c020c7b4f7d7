package api

import (
	"fmt"
	"net"
	"net/http"
)

// refuse answers before the request is read, in one write into an empty socket buffer: it cannot block.
func refuse(c net.Conn) {
	body := `{"code":"unavailable","message":"this node answers too many requests at once","remedy":"try again"}` + "\n"
	fmt.Fprintf(c, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		http.StatusServiceUnavailable, http.StatusText(http.StatusServiceUnavailable), len(body), body)
	c.Close()
}
