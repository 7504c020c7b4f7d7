package main

import (
	"io"

	"golang.org/x/net/websocket"
)

// handleLive tells an open page the banner, and stays connected. A deploy ends the connection, so the page gets the next release's banner
// when it reconnects.
func (s *shop) handleLive(conn *websocket.Conn) {
	if err := websocket.JSON.Send(conn, map[string]string{"banner": s.banner, "server": s.server}); err != nil {
		return
	}
	_, _ = io.Copy(io.Discard, conn) // any end of the connection is normal
}
