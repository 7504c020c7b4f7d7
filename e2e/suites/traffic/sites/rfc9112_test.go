package sites

import (
	"strings"
)

// The rows of TestHTTPRequirements for RFC 9112.

func startLineRules() []requirement {
	return []requirement{
		{section: "9112 2.2", rule: "a message is parsed as bytes, so a Unicode line separator ends no line",
			request: getRoot("A: \xff\u2028B: \x85\n"), want: okPassed, forwarded: getRoot("A: \xff\u2028B: \x85\n" + viaLine)},
		{section: "9112 2.2", rule: "a bare CR in a field is rejected", request: getRoot("A: a\rB: b\n"), want: badRequest, end: closes},
		{section: "9112 2.2", rule: "a bare CR in a target is rejected", request: toApp("GET /a\rb", ""), want: badRequest, end: closes},
		{section: "9112 2.2", rule: "a bare CR in an answer's field is not forwarded",
			request: getRoot(""), answer: okWith("A: a\rB: b\n"), want: badGateway, end: closes},
		{section: "9112 2.2", rule: "a bare CR in a reason is not forwarded",
			request: getRoot(""), answer: "HTTP/1.1 200 O\rK\nContent-Length: 0\n\n", want: badGateway, end: closes},
		{section: "9112 2.2", rule: "an empty line before a request is not forwarded",
			request: "\n" + getRoot(""), want: okPassed, forwarded: getRoot(viaLine)},
		{section: "9112 2.2", rule: "a blank before a request's first field is rejected",
			request: "GET / HTTP/1.1\n A: a\nHost: app.test\n\n", want: badRequest, end: closes},
		{section: "9112 2.2", rule: "a blank before an answer's first field is rejected",
			request: getRoot(""), answer: okWith(" A: a\n"), want: badGateway, end: closes},
		{section: "9112 2.3", rule: "forwarded messages have the server's own version",
			request: "GET / HTTP/1.0\nHost: app.test\n\n", answer: "HTTP/1.0 200 OK\nContent-Length: 2\n\nok",
			want: okClosing, end: closes, forwarded: getRoot("Via: 1.0 meshnode\n")},
		{section: "9112 3", rule: "a target that is too long gets 414",
			request: toApp("GET /"+strings.Repeat("a", 70_000), ""), want: "HTTP/1.1 414 …", end: closes},
		{section: "9112 3.2", rule: "a request without Host gets 400", request: "GET / HTTP/1.1\n\n", want: badRequest, end: closes},
		{section: "9112 3.2", rule: "an absolute target without Host gets 400",
			request: "GET http://app.test/ HTTP/1.1\n\n", want: badRequest, end: closes},
		{section: "9112 3.2", rule: "two Host lines get 400", request: getRoot("Host: app.test\n"), want: badRequest, end: closes},
		{section: "9112 3.2", rule: "an invalid Host gets 400", request: getFrom("app.test/a", "/", ""), want: badRequest, end: closes},
		{section: "9112 3.2", rule: "an invalid Host beside an absolute target gets 400",
			request: getFrom("a b", "http://app.test/", ""), want: badRequest, end: closes},
		{section: "9112 3.2", rule: "the worker gets a Host where HTTP/1.0 had none",
			request: "GET http://app.test/ HTTP/1.0\n\n", want: okClosing, end: closes, forwarded: getRoot("Via: 1.0 meshnode\n")},
		{section: "9112 3.2.1", rule: "an empty path is sent as a slash",
			request: toApp("GET http://app.test?a", ""), want: okPassed, forwarded: toApp("GET /?a", viaLine)},
		{section: "9112 3.2.1, 3.2.2", rule: "an absolute target is accepted, replaces Host, and is sent on as a path",
			request: getFrom("zip.test", "http://app.test/a?b", ""), want: okPassed, forwarded: toApp("GET /a?b", viaLine)},
		{section: "9112 3.2.2", rule: "files are those of the absolute target's host",
			request: getFrom("unknown.test", "http://{files}/digits.txt", ""), want: wholeFile},
		{section: "9112 3.2.4", rule: "OPTIONS * is sent on as it is",
			request: toApp("OPTIONS *", ""), want: okPassed, forwarded: toApp("OPTIONS *", viaLine)},
		{section: "9112 3.2.4", rule: "OPTIONS for a host without a path is sent on as *",
			request: toApp("OPTIONS http://app.test", ""), want: okPassed, forwarded: toApp("OPTIONS *", viaLine)},
		{section: "9112 4", rule: "a status without a reason is followed by a blank",
			request: getRoot(""), answer: "HTTP/1.1 200\nContent-Length: 0\n\n", want: "HTTP/1.1 200 \nDate: {now}\nContent-Length: 0\n\n"},
	}
}

func fieldLineRules() []requirement {
	return []requirement{
		{section: "9112 5.1", rule: "a blank before a request's colon gets 400",
			request: getRoot("A : a\n"), want: badRequest, end: closes},
		{section: "9112 5.1", rule: "a blank before an answer's colon is removed",
			request: getRoot(""), answer: "HTTP/1.1 200 OK\nA \t: a\nContent-Length : 2\n\nok",
			want: "HTTP/1.1 200 OK\nA: a\nDate: {now}\nContent-Length: 2\n\nok"},
		{section: "9112 5.1", rule: "a blank before the colon of an answer's trailer is removed",
			request: getRoot("TE: trailers\n"), answer: "HTTP/1.1 200 OK\n" + chunked + "\n0\nA : a\n\n",
			want: "HTTP/1.1 200 …\n\n0\nA: a\n\n"},
		{section: "9112 5.2", rule: "a folded line in a request gets 400",
			request: getRoot("A: a\n b: c\n"), want: badRequest, end: closes},
		{section: "9112 5.2", rule: "a folded trailer in a request gets 400",
			request: postRoot(chunked, "0\nA: a\n b: c\n\n"), want: badRequest, end: closes},
		{section: "9112 5.2", rule: "a folded line in an answer gets 502",
			request: getRoot(""), answer: okWith("A: a\n\tb: c\n"), want: badGateway, end: closes},
	}
}

func requestFramingRules() []requirement {
	return []requirement{
		{section: "9112 6.1", rule: "a body is not sent on in chunks twice",
			request: postRoot("Transfer-Encoding: chunked, chunked\n", "5\n0\n\n\n0\n\n"), want: badRequest, end: closes},
		{section: "9112 6.1, 6.2, 6.3", rule: "a request with a length and chunks is not forwarded, and ends the connection",
			request: postRoot("Content-Length: 5\n"+chunked, "0\n\n"), want: badRequest, end: closes},
		{section: "9112 6.1", rule: "Transfer-Encoding in an HTTP/1.0 request is faulty framing",
			request: "POST / HTTP/1.0\nHost: app.test\nConnection: keep-alive\n" + chunked + "\n0\n\n", want: badRequest, end: closes},
		{section: "9112 6.1, 6.3", rule: "a body with a length is not sent in chunks to a worker whose version is unknown",
			request: postRoot("Content-Length: 2\n", "ab"), want: okPassed, forwarded: postRoot("Content-Length: 2\n"+viaLine, "ab")},
		{section: "9112 6.3", rule: "a last coding other than chunked gets 400",
			request: postRoot("Transfer-Encoding: chunked, gzip\n", "0\n\n"), want: badRequest, end: closes},
		{section: "9112 6.3", rule: "a last coding on a line of its own gets 400",
			request: postRoot(chunked+"Transfer-Encoding: identity\n", "0\n\n"), want: badRequest, end: closes},
		{section: "9112 6.3", rule: "an invalid length gets 400",
			request: postRoot("Content-Length: 0x1\n", "a"), want: badRequest, end: closes},
		{section: "9112 6.3", rule: "two lengths get 400",
			request: postRoot("Content-Length: 1\nContent-Length: 2\n", "ab"), want: badRequest, end: closes},
	}
}

func responseFramingRules() []requirement {
	const inChunks = "HTTP/1.1 200 OK\n" + chunked + "\n2\nok\n0\n\n"
	return []requirement{
		{section: "9112 6.1", rule: "an answer is not sent on in chunks twice",
			request: getRoot(""), answer: "HTTP/1.1 200 OK\n" + chunked + chunked + "\n0\n\n", want: badGateway, end: closes},
		{section: "9112 6.1", rule: "204 has no Transfer-Encoding",
			request: getRoot(""), answer: "HTTP/1.1 204 No Content\n" + chunked + "\n", want: "HTTP/1.1 204 No Content\nDate: {now}\n\n"},
		{section: "9112 6.1", rule: "1xx has no Transfer-Encoding",
			request: getRoot(""), answer: "HTTP/1.1 100 Continue\n" + chunked + "\n" + okAnswer,
			want: "HTTP/1.1 100 Continue\n\n" + okPassed},
		{section: "9112 6.1", rule: "an HTTP/1.0 client gets no Transfer-Encoding",
			request: "GET / HTTP/1.0\nHost: app.test\nConnection: keep-alive\n\n", answer: inChunks,
			want: "HTTP/1.1 200 OK\nDate: {now}\nConnection: close\n\nok", end: closes},
		{section: "9112 6.1", rule: "an HTTP/1.0 client gets no Transfer-Encoding from compress",
			request: "GET / HTTP/1.0\nHost: zip.test\n" + takesGzip + "\n", answer: longAnswer(""),
			want: "HTTP/1.1 200 …\n\n" + longText, lacks: "transfer-encoding", end: closes},
		{section: "9112 6.1", rule: "Transfer-Encoding in an HTTP/1.0 answer is faulty framing",
			request: getRoot(""), answer: "HTTP/1.0 200 OK\nConnection: keep-alive\n" + chunked + "\n0\n\n",
			want: badGateway, end: closes, workerClosed: true},
		{section: "9112 6.2, 6.3", rule: "an answer with a length and chunks is not forwarded",
			request: getRoot(""), answer: "HTTP/1.1 200 OK\nContent-Length: 5\n" + chunked + "\n0\n\n",
			want: badGateway, end: closes, workerClosed: true},
		{section: "9112 6.2, 6.3", rule: "an answer to HEAD with a length and chunks passes without the length",
			request: toApp("HEAD /", ""), answer: "HTTP/1.1 200 OK\nContent-Length: 0\n" + chunked + "\n",
			want: "HTTP/1.1 200 OK\nDate: {now}\n\n"},
		{section: "9112 6.3", rule: "304 ends with its head, whatever that says",
			request: getRoot(""), answer: "HTTP/1.1 304 Not Modified\nContent-Length: 7\n\n",
			want: "HTTP/1.1 304 Not Modified\nDate: {now}\nContent-Length: 7\n\n"},
		{section: "9112 6.3", rule: "an answer with an invalid length gets 502, and its connection is closed",
			request: getRoot(""), answer: okWith("Content-Length: 3\n"), want: badGateway, end: closes, workerClosed: true},
		{section: "9112 6.3, 8", rule: "a small answer that is shorter than its length gets 502",
			request: postRoot("Content-Length: 0\n", ""), answer: "HTTP/1.1 200 OK\nContent-Length: 3\n\nok", hangUp: true,
			want: badGateway, end: closes},
		{section: "9112 6.3, 8", rule: "a large answer that is shorter than its length ends with a reset",
			request: postRoot("Content-Length: 1\n", ""), rest: "a", early: "HTTP/1.1 200 OK\nContent-Length: 99999\n\n", hangUp: true,
			want: "HTTP/1.1 200 …\n\n", end: resets, forwarded: postRoot("Content-Length: 1\n"+viaLine, "a")},
		{section: "9112 8", rule: "an answer without its last chunk ends with a reset",
			request: postRoot("Content-Length: 1\n", ""), rest: "a", early: "HTTP/1.1 200 OK\n" + chunked + "\n", hangUp: true,
			want: "HTTP/1.1 200 …\n\n", lacks: `\n0\r\n`, end: resets, forwarded: postRoot("Content-Length: 1\n"+viaLine, "a")},
		{section: "9112 6.3", rule: "an answer that ends with its connection is sent on in chunks",
			request: getRoot(""), answer: "HTTP/1.1 200 OK\n\nok", hangUp: true,
			want: "HTTP/1.1 200 OK\nDate: {now}\n" + chunked + "\n2\nok\n0\n\n"},
		{section: "9112 6.3, 9.2", rule: "data behind an answer is not taken for the next one",
			request: getRoot("") + getRoot(""), answer: okAnswer + "HTTP/1.1 404 Extra\nContent-Length: 0\n\n",
			want: okPassed + okPassed, workerClosed: true},
	}
}

func chunkRules() []requirement {
	return []requirement{
		{section: "9112 6.1, 7.1", rule: "a request's chunks are decoded",
			request: postRoot(chunked, "00A\n0123456789\n1\na\n000\n\n"),
			want:    okPassed, forwarded: postRoot(chunked+viaLine, "b\n0123456789a\n0\n\n")},
		{section: "9112 6.1, 7.1", rule: "an answer's chunks are decoded",
			request: getRoot(""), answer: "HTTP/1.1 200 OK\n" + chunked + "\n1\no\n01\nk\n0\n\n",
			want: "HTTP/1.1 200 OK\nDate: {now}\n" + chunked + "\n2\nok\n0\n\n"},
		{section: "9112 7.1", rule: "the size of a chunk does not overflow",
			request: postRoot(chunked, "10000000000000001\na\n0\n\n"), want: badRequest, end: closes},
		{section: "9112 7.1", rule: "a chunk that is longer than its size is rejected",
			request: postRoot(chunked, "1\nab\n0\n\n"), want: badRequest, end: closes},
		{section: "9112 7.1.1", rule: "unknown extensions are ignored",
			request: postRoot(chunked, "1;a;b=c\nx\n0;d\n\n"), answer: "HTTP/1.1 200 OK\n" + chunked + "\n2 ;e=f\nok\n0\n\n",
			want: "HTTP/1.1 200 …\n\n2\nok\n0\n\n", forwarded: postRoot(chunked+viaLine, "1\nx\n0\n\n")},
		{section: "9112 7.1.2", rule: "an answer's trailers are forwarded apart from its head",
			request: getRoot("TE: trailers\n"), answer: "HTTP/1.1 200 OK\n" + chunked + "\n2\nok\n0\nA: a\n\n",
			want: "HTTP/1.1 200 OK\nDate: {now}\n" + chunked + "\n2\nok\n0\nA: a\n\n"},
		{section: "9112 7.1.2", rule: "trailers that a client cannot take are not merged into the head",
			request: "GET / HTTP/1.0\nHost: app.test\n\n", answer: "HTTP/1.1 200 OK\n" + chunked + "\n2\nok\n0\nA: a\n\n",
			want: "HTTP/1.1 200 OK\nDate: {now}\nConnection: close\n\nok", end: closes},
		{section: "9112 7.4", rule: "TE is sent with its connection option, and without chunked",
			request: getRoot("TE: chunked, trailers\n"), want: okPassed, forwarded: getRoot("Connection: TE\nTE: trailers\n" + viaLine)},
	}
}

func connectionRules() []requirement {
	const bodyLength = "Content-Length: 40\n" // the length of smuggled
	smuggled := toApp("GET /hidden", "")
	return []requirement{
		{section: "9112 9.3", rule: "the body of a redirected request is not taken for a request",
			request: toApp("POST /old", bodyLength) + smuggled, want: "HTTP/1.1 301 …\nConnection: close\n\n", end: closes},
		{section: "9112 9.3", rule: "the body of a request for a file is not taken for a request",
			request: getFile(bodyLength) + smuggled, want: wholeFile},
		{section: "9112 9.3", rule: "an answer before the end of the body ends both connections",
			request: postRoot(bodyLength, ""), rest: smuggled, early: okAnswer, want: okClosing, end: closes},
		{section: "9112 9.3", rule: "a proxy keeps no connection with an HTTP/1.0 client",
			deviation: "the rule protects chains of forward proxies; towards its clients a gateway is an origin server, which may",
			request:   "GET / HTTP/1.0\nHost: app.test\nConnection: keep-alive\n\n", answer: okAnswer,
			want: "HTTP/1.1 200 OK\nDate: {now}\nContent-Length: 2\nConnection: keep-alive\n\nok"},
		{section: "9112 9.3.2", rule: "pipelined requests are answered in order",
			request: toApp("GET /a", "") + toApp("GET /old", "") + toApp("GET /digits.txt", "") + toApp("GET /b", ""),
			want:    okPassed + "HTTP/1.1 301 …" + wholeFile + okPassed, forwarded: toApp("GET /a", viaLine) + toApp("GET /b", viaLine)},
		{section: "9112 9.6", rule: "a request with close is the last one",
			request: getRoot("Connection: close\n") + toApp("GET /b", ""), want: okClosing, end: closes, forwarded: getRoot(viaLine)},
		{section: "9112 9.6", rule: "an answer with close is the last one",
			request: getFrom("unknown.test", "/", "") + getRoot(""),
			want:    "HTTP/1.1 404 …\nConnection: close\n\n…", lacks: "200 OK", end: closes},
		{section: "9112 9.6", rule: "a worker's close ends its connection, and not the client's",
			request: getRoot(""), answer: okWith("Connection: close\n"), want: okPassed, workerClosed: true},
		{section: "9112 9.7", rule: "a TLS connection carries requests like any other",
			request: getFrom("secure.test", "/a", "") + getFrom("secure.test", "/b", ""), secure: true,
			answer: okAnswer, want: okPassed + okPassed},
		{section: "9112 9.8", rule: "a closure alert follows the last answer",
			request: getFrom("secure.test", "/", "Connection: close\n"), secure: true, answer: okAnswer, want: okClosing, end: closes},
		{section: "9112 9.8", rule: "a closure alert ends an answer without a length",
			request: "GET / HTTP/1.0\nHost: secure.test\n\n", secure: true, answer: "HTTP/1.1 200 OK\n\nok", hangUp: true,
			want: "HTTP/1.1 200 OK\nDate: {now}\nConnection: close\n\nok", end: closes},
		{section: "9112 9.8", rule: "a closure alert follows a refusal",
			request: "GET / HTTP/1.1\n\n", secure: true, want: badRequest, end: closes},
	}
}
