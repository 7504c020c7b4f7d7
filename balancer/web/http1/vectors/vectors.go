package vectors

import (
	"slices"
	"strings"
)

// Vector is a raw request and the expected result of parsing it.
type Vector struct {
	Name  string
	Bytes string
	Want  string // an error status, or the parsed method, target, host and body
}

const (
	post    = "POST /v HTTP/1.1\r\nHost: a\r\n"
	chunked = post + "Transfer-Encoding: chunked\r\n\r\n"
)

// All returns the invalid vectors, followed by the valid ones.
func All() []Vector { return slices.Concat(invalidHeaders(), invalidChunks(), validVectors()) }

func invalidChunks() []Vector {
	return []Vector{
		{"chunk 0x", chunked + "0x1\r\nx\r\n0\r\n\r\n", "400"},
		{"chunk +", chunked + "+1\r\nx\r\n0\r\n\r\n", "400"},
		{"chunk of 17 digits", chunked + "10000000000000001\r\nx\r\n0\r\n\r\n", "400"},
		{"chunk and a blank", chunked + "1 \r\nx\r\n0\r\n\r\n", "400"},
		{"chunk with bare LF", chunked + "1\nx\r\n0\r\n\r\n", "400"},
		{"extension with bare LF", chunked + "1;a\nx\r\n0\r\n\r\n", "400"},
		{"extension with bare CR", chunked + "1;a\rb\r\nx\r\n0\r\n\r\n", "400"},
		{"chunk without its end", chunked + "1\r\nxy0\r\n\r\n", "400"},
		{"last line without CR", chunked + "0\r\n\n", "400"},
	}
}

func invalidHeaders() []Vector {
	return []Vector{
		{"length and chunks", post + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
		{"chunks and length", post + "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n", "400"},
		{"two equal lengths", post + "Content-Length: 1\r\nContent-Length: 1\r\n\r\nx", "400"},
		{"two lengths", post + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nxy", "400"},
		{"list of lengths", post + "Content-Length: 1, 1\r\n\r\nx", "400"},
		{"length +1", post + "Content-Length: +1\r\n\r\nx", "400"},
		{"length -1", post + "Content-Length: -1\r\n\r\nx", "400"},
		{"length 0x1", post + "Content-Length: 0x1\r\n\r\nx", "400"},
		{"length 1_0", post + "Content-Length: 1_0\r\n\r\nxxxxxxxxxx", "400"},
		{"huge length", post + "Content-Length: 99999999999999999999\r\n\r\nx", "400"},
		{"empty length", post + "Content-Length:\r\n\r\n", "400"},
		{"blank before the colon", post + "Content-Length : 1\r\n\r\nx", "400"},
		{"identity", post + "Transfer-Encoding: identity\r\n\r\n", "400"},
		{"gzip, chunked", post + "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", "400"},
		{"chunked, identity", post + "Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n", "400"},
		{"chunked twice", post + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"},
		{"vertical tab", post + "Transfer-Encoding: \x0bchunked\r\n\r\n0\r\n\r\n", "400"},
		{"folded coding", post + "Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n", "400"},
		{"chunks in HTTP/1.0", "POST /v HTTP/1.0\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: keep-alive\r\n\r\n0\r\n\r\n",
			"400"},
		{"folded field", post + "X: a\r\n b\r\n\r\n", "400"},
		{"folded first line", "GET /v HTTP/1.1\r\n Host: a\r\n\r\n", "400"},
		{"bare LF", "GET /v HTTP/1.1\nHost: a\n\n", "400"},
		{"bare LF in a field", post + "X: a\nY: b\r\n\r\n", "400"},
		{"bare CR in a value", post + "X: a\rb\r\n\r\n", "400"},
		{"zero byte", post + "X: a\x00b\r\n\r\n", "400"},
		{"blank in a name", post + "X Y: b\r\n\r\n", "400"},
		{"no name", post + ": b\r\n\r\n", "400"},
		{"no colon", post + "XY\r\n\r\n", "400"},
		{"high byte in a name", post + "X\xff: b\r\n\r\n", "400"},
		{"no host", "GET /v HTTP/1.1\r\n\r\n", "400"},
		{"two hosts", "GET /v HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n", "400"},
		{"host with a path", "GET /v HTTP/1.1\r\nHost: a/b\r\n\r\n", "400"},
		{"host with a user", "GET /v HTTP/1.1\r\nHost: u@a\r\n\r\n", "400"},
		{"list of hosts", "GET /v HTTP/1.1\r\nHost: a, b\r\n\r\n", "400"},
		{"absolute, no host", "GET http:///v HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
		{"two blanks", "GET  /v HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
		{"tab in the line", "GET\t/v HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
		{"blank in the target", "GET /v x HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
		{"fragment", "GET /v#x HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
		{"HTTP/2.1", "GET /v HTTP/2.1\r\nHost: a\r\n\r\n", "505"},
		{"HTTP/1.10", "GET /v HTTP/1.10\r\nHost: a\r\n\r\n", "400"},
		{"HTTP/0.9", "GET /v\r\n\r\n", "400"},
		{"CONNECT", "CONNECT a:443 HTTP/1.1\r\nHost: a\r\n\r\n", "405"},
		{"expects more", post + "Expect: more\r\n\r\n", "417"},
		{"200 fields", post + strings.Repeat("X: a\r\n", 200) + "\r\n", "431"},
		{"field of 70 KB", post + "X: " + strings.Repeat("a", 70000) + "\r\n\r\n", "431"},
		{"lower-case method", "get / HTTP/1.1\r\nHost: a\r\n\r\n", "400"},
	}
}

func validVectors() []Vector {
	return []Vector{
		{"length", post + "Content-Length: 1\r\n\r\nx", "POST /v a x"},
		{"chunks", post + "Transfer-Encoding: Chunked\r\n\r\n1;a=b\r\nx\r\n0A\r\n0123456789\r\n0\r\nT: v\r\n\r\n", "POST /v a x0123456789"},
		{"absolute", "GET http://a?q HTTP/1.1\r\nHost: A\r\n\r\n", "GET /?q a "},
		{"absolute, another host", "GET http://b/v HTTP/1.1\r\nHost: a\r\n\r\n", "GET /v b "},
		{"HTTP/1.2", "GET /v HTTP/1.2\r\nHost: a\r\n\r\n", "GET /v a "},
		{"blank before an extension", chunked + "1 ;a\r\nx\r\n0\r\n\r\n", "POST /v a x"},
		{"star", "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n", "OPTIONS * a "},
		{"address and port", "GET / HTTP/1.1\r\nHost: [::1]:80\r\n\r\n", "GET / [::1]:80 "},
		{"HTTP/1.0 without a host", "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "GET /  "},
	}
}
