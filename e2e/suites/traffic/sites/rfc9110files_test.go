package sites

import (
	"net/http"
	"time"
)

// The rows of TestHTTPRequirements for conditional and range requests (RFC 9110), where the server is the origin of files.

const (
	fileDate      = "Sun, 01 Mar 2020 12:00:00 GMT" // of /digits.txt
	earlierDate   = "Sun, 01 Mar 2020 11:59:59 GMT"
	wholeFile     = "HTTP/1.1 200 …\nContent-Length: 10\n\n0123456789"
	notModified   = "HTTP/1.1 304 …\n\n"
	precondFailed = "HTTP/1.1 412 …\nContent-Length: 0\n\n"
	firstDigits   = "HTTP/1.1 206 …\nContent-Range: bytes 0-2/10\n…Content-Length: 3\n\n012"
	rangeHeader   = "Range: bytes=0-2\n"
	unsatisfiable = "HTTP/1.1 416 …\nContent-Range: bytes */10\n…"
)

func validatorRules() []requirement {
	twoDigitYear := func(yearsAhead int) string {
		return time.Now().UTC().AddDate(yearsAhead, 0, 0).Format("Monday, 02-Jan-06 15:04:05 GMT")
	}
	return []requirement{
		{section: "9110 5.6.7", rule: "dates are generated in the preferred format",
			request: getFile(""), want: "…\nLast-Modified: " + fileDate + "\n…"},
		{section: "9110 5.6.7", rule: "the format of RFC 850 is accepted",
			request: getFile("If-Modified-Since: Sunday, 01-Mar-20 12:00:00 GMT\n"), want: notModified},
		{section: "9110 5.6.7", rule: "the format of asctime is accepted",
			request: getFile("If-Modified-Since: Sun Mar  1 12:00:00 2020\n"), want: notModified},
		{section: "9110 5.6.7", rule: "a two-digit year less than 50 years ahead is in the future",
			request: getFile("If-Modified-Since: " + twoDigitYear(49) + "\n"), want: notModified},
		{section: "9110 5.6.7", rule: "a two-digit year more than 50 years ahead is in the past",
			request: getFile("If-Unmodified-Since: " + twoDigitYear(51) + "\n"), want: precondFailed},
		{section: "9110 8.8.2.1", rule: "a time of modification in the future is replaced by the Date",
			request: getFrom("{files}", "/future.txt", ""), want: "HTTP/1.1 200 …\nLast-Modified: {now}\n…future"},
		{section: "9110 13.1.3", rule: "a date is read by the server's clock, also where it is ahead",
			request: getFile("If-Modified-Since: " + time.Now().UTC().Add(time.Hour).Format(http.TimeFormat) + "\n"), want: notModified},
		{section: "9110 15.4.5", rule: "304 has the fields that 200 would have",
			request: getFrom("static.test", "/folder/", "If-None-Match: *\n"),
			want:    "HTTP/1.1 304 …\nCache-Control: no-cache\nEtag: \"…\"\nDate: {now}\nVary: Accept-Encoding\n\n"},
		{section: "9110 15.4.5", rule: "304 has the weak tag that the compressed 200 has",
			request: getFrom("zip.test", "/", takesGzip+"If-None-Match: W/\"a\"\n"), answer: "HTTP/1.1 304 Not Modified\nETag: \"a\"\n\n",
			want: "HTTP/1.1 304 Not Modified\nETag: W/\"a\"\nDate: {now}\nVary: Accept-Encoding\n\n"},
	}
}

func preconditionRules() []requirement {
	const (
		since      = "If-Modified-Since: " + fileDate + "\n"
		unmodified = "If-Unmodified-Since: " + earlierDate + "\n"
		otherTag   = "If-Match: \"other\"\n"
	)
	return []requirement{
		{section: "9110 13.1.1", rule: "a true If-Match lets the method run",
			request: getFile("If-Match: \"a\",, {tag}\n"), want: wholeFile},
		{section: "9110 13.1.1", rule: "a false If-Match stops the method", request: getFile(otherTag), want: precondFailed},
		{section: "9110 13.1.1", rule: "If-Match compares strongly", request: getFile("If-Match: W/{tag}\n"), want: precondFailed},
		{section: "9110 13.1.1", rule: "every line of If-Match counts", request: getFile(otherTag + "If-Match: {tag}\n"), want: wholeFile},
		{section: "9110 13.1.1", rule: "an If-Match without tags is false", request: getFile("If-Match:\n"), want: precondFailed},
		{section: "9110 13.1.2", rule: "If-None-Match compares weakly", request: getFile("If-None-Match: W/{tag}\n"), want: notModified},
		{section: "9110 13.1.2", rule: "a false If-None-Match gives 304 to HEAD",
			request: "HEAD /digits.txt HTTP/1.1\nHost: {files}\nIf-None-Match: *\n\n", want: notModified},
		{section: "9110 13.1.2", rule: "every line of If-None-Match counts",
			request: getFile("If-None-Match: \"a\"\nIf-None-Match: {tag}\n"), want: notModified},
		{section: "9110 13.1.3", rule: "If-Modified-Since is evaluated", request: getFile(since), want: notModified},
		{section: "9110 13.1.3", rule: "If-Modified-Since is ignored beside If-None-Match",
			request: getFile(since + "If-None-Match: \"a\"\n"), want: wholeFile},
		{section: "9110 13.1.3", rule: "If-Modified-Since is ignored if it is no date",
			request: getFile("If-Modified-Since: 2030-01-01\n"), want: wholeFile},
		{section: "9110 13.1.3", rule: "If-Modified-Since is ignored if it has two members",
			request: getFile(since + since), want: wholeFile},
		{section: "9110 13.1.3", rule: "If-Modified-Since is ignored for a file without a date",
			request: getFrom("{files}", "/undated.txt", since), want: "HTTP/1.1 200 …undated", lacks: "last-modified"},
		{section: "9110 13.1.4", rule: "a false If-Unmodified-Since stops the method", request: getFile(unmodified), want: precondFailed},
		{section: "9110 13.1.4", rule: "a true If-Unmodified-Since lets the method run",
			request: getFile("If-Unmodified-Since: " + fileDate + "\n"), want: wholeFile},
		{section: "9110 13.1.4", rule: "If-Unmodified-Since is ignored beside If-Match",
			request: getFile(unmodified + "If-Match: {tag}\n"), want: wholeFile},
		{section: "9110 13.1.4", rule: "If-Unmodified-Since is ignored if it is no date",
			request: getFile("If-Unmodified-Since: 2000-01-01\n"), want: wholeFile},
		{section: "9110 13.1.4", rule: "If-Unmodified-Since is ignored if it is a list",
			request: getFile(unmodified + unmodified), want: wholeFile},
		{section: "9110 13.1.4", rule: "If-Unmodified-Since is ignored for a file without a date",
			request: getFrom("{files}", "/undated.txt", "If-Unmodified-Since: Wed, 01 Jan 1969 00:00:00 GMT\n"),
			want:    "HTTP/1.1 200 …undated"},
		{section: "9110 13.2.1", rule: "conditions are ignored where the answer is 404",
			request: getFrom("static.test", "/none", otherTag), want: "HTTP/1.1 404 …"},
		{section: "9110 13.2.1", rule: "conditions are ignored where a folder redirects",
			request: getFrom("{files}", "/folder", otherTag), want: "HTTP/1.1 301 …\nLocation: ./folder/\n…"},
		{section: "9110 13.2.1", rule: "conditions are ignored where the app file redirects",
			request: toApp("GET /old", "If-None-Match: *\n"), want: "HTTP/1.1 301 …\nLocation: /new\n…"},
		{section: "9110 13.2.1", rule: "conditions come after the password",
			request: toApp("GET /private", "If-None-Match: *\n"), want: "HTTP/1.1 401 …"},
		{section: "9110 13.1.3, 13.2.1", rule: "conditions are ignored with OPTIONS",
			request: "OPTIONS /digits.txt HTTP/1.1\nHost: static.test\n" + otherTag + since + "\n", want: "HTTP/1.1 405 …"},
		{section: "9110 13.2.2", rule: "If-Match comes before If-None-Match",
			request: getFile("If-None-Match: {tag}\n" + otherTag), want: precondFailed},
		{section: "9110 13.2.2", rule: "If-Unmodified-Since comes before If-None-Match",
			request: getFile("If-None-Match: {tag}\n" + unmodified), want: precondFailed},
		{section: "9110 13.2.2", rule: "If-None-Match comes before If-Range",
			request: getFile(rangeHeader + "If-Range: {tag}\nIf-None-Match: {tag}\n"), want: notModified},
	}
}

func rangeRules() []requirement {
	const huge = "99999999999999999999999"
	part := func(span, digits string) string {
		return "\nContent-Range: bytes " + span + "/10\nContent-Type: text/plain; charset=utf-8\n\n" + digits + "\n--"
	}
	return []requirement{
		{section: "9110 13.1.5", rule: "If-Range without Range is ignored", request: getFile("If-Range: \"a\"\n"), want: wholeFile},
		{section: "9110 13.1.5", rule: "If-Range with the tag gives the range",
			request: getFile(rangeHeader + "If-Range: {tag}\n"), want: firstDigits},
		{section: "9110 13.1.5", rule: "If-Range with the date gives the range",
			request: getFile(rangeHeader + "If-Range: " + fileDate + "\n"), want: firstDigits},
		{section: "9110 13.1.5", rule: "If-Range with a weak tag gives the whole",
			request: getFile(rangeHeader + "If-Range: W/{tag}\n"), want: wholeFile},
		{section: "9110 13.1.5", rule: "If-Range with another date gives the whole",
			request: getFile(rangeHeader + "If-Range: " + earlierDate + "\n"), want: wholeFile},
		{section: "9110 14.1.2", rule: "a huge last position does not overflow",
			request: getFile("Range: bytes=7-" + huge + "\n"), want: "HTTP/1.1 206 …\nContent-Range: bytes 7-9/10\n…\n\n789"},
		{section: "9110 14.1.2", rule: "a huge suffix does not overflow",
			request: getFile("Range: bytes=-" + huge + "\n"), want: "HTTP/1.1 206 …\nContent-Range: bytes 0-9/10\n…\n\n0123456789"},
		{section: "9110 14.1.2", rule: "a huge first position does not overflow",
			request: getFile("Range: bytes=" + huge + "-\n"), want: unsatisfiable},
		{section: "9110 14.2", rule: "Range is ignored with HEAD",
			request: "HEAD /digits.txt HTTP/1.1\nHost: {files}\n" + rangeHeader + "\n",
			want:    "HTTP/1.1 200 …\nContent-Length: 10\n\n", lacks: "content-range"},
		{section: "9110 14.2", rule: "a Range with an unknown unit is ignored", request: getFile("Range: lines=0-2\n"), want: wholeFile},
		{section: "9110 14.1, 14.2", rule: "the unit is known in any case", request: getFile("Range: Bytes=0-2\n"), want: firstDigits},
		{section: "9110 14.4", rule: "Content-Range in a GET is ignored",
			request: getFile("Content-Range: bytes 0-2/10\n"), want: wholeFile},
		{section: "9110 2.2, 14.4", rule: "a suffix of no bytes gets no invalid Content-Range",
			request: getFile("Range: bytes=-0\n"), want: unsatisfiable},
		{section: "9110 2.2, 14.4", rule: "an empty file gets no invalid Content-Range",
			request: getFrom("{files}", "/empty.txt", "Range: bytes=-5\n"),
			want:    "HTTP/1.1 200 …\nContent-Length: 0\n\n", lacks: "content-range"},
		{section: "9110 15.3.7", rule: "206 has the fields that 200 would have",
			request: getFrom("static.test", "/folder/", rangeHeader),
			want: "HTTP/1.1 206 …\nCache-Control: no-cache\n…Content-Type: text/html; charset=utf-8\nEtag: \"…\"\n" +
				"Last-Modified: " + fileDate + "\n…Date: {now}\n…ind"},
		{section: "9110 15.3.7.1", rule: "a range is sent as its Content-Range says, and is not compressed",
			request: getFrom("zip.test", "/long.txt", takesGzip+"Range: bytes=0-1499\n"),
			want:    "HTTP/1.1 206 …\nContent-Range: bytes 0-1499/2000\n…\nContent-Length: 1500\n\n" + longText[:1500], lacks: "gzip"},
		{section: "9110 15.3.7.2", rule: "one range is not sent as multipart",
			request: getFile(rangeHeader), want: firstDigits, lacks: "multipart"},
		{section: "9110 8.3.3, 15.3.7.2", rule: "several ranges are parts with CR LF and their own Content-Range, and the head has none",
			request: getFile("Range: bytes=0-1,,8-\n"),
			want: "HTTP/1.1 206 …\nContent-Type: multipart/byteranges; boundary=…\n\n--…" +
				part("0-1", "01") + "…" + part("8-9", "89") + "…--\n",
			lacks: `^(.+\r\n)*content-range|[^\r]\n`},
	}
}
