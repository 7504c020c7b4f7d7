package files

import (
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// normalizeConditions rewrites conditional headers where http.ServeContent deviates from RFC 9110, 13.1.
func normalizeConditions(h http.Header, now time.Time) {
	for _, name := range [...]string{"If-Match", "If-None-Match"} {
		if lines := h[name]; len(lines) > 1 || (len(lines) == 1 && lines[0] == "") {
			// ServeContent reads only the first line, and treats an empty list as no condition.
			h.Set(name, strings.Join(lines, ",")+",")
		}
	}
	for _, name := range [...]string{"If-Modified-Since", "If-Unmodified-Since"} {
		if len(h[name]) > 1 {
			h.Del(name)
		}
	}
	for _, name := range [...]string{"If-Modified-Since", "If-Unmodified-Since", "If-Range"} {
		if lines := h[name]; len(lines) == 1 {
			lines[0] = expandYear(lines[0], now)
		}
	}
}

// expandYear puts an RFC 850 date in the latest century at most 50 years ahead (RFC 9110, 5.6.7); package time always pivots at 1969.
func expandYear(value string, now time.Time) string {
	if !strings.Contains(value, "day, ") {
		return value
	}
	date, err := time.Parse(time.RFC850, value)
	if err != nil {
		return value
	}
	limit := now.AddDate(50, 0, 0)
	years := limit.Year()/100*100 - date.Year()/100*100
	if date.AddDate(years, 0, 0).After(limit) {
		years -= 100
	}
	return date.AddDate(years, 0, 0).UTC().Format(http.TimeFormat)
}

// normalizeRange removes a Range that must be ignored (RFC 9110, 14.2), and rewrites one that http.ServeContent would get wrong.
func normalizeRange(r *http.Request, size int64) {
	value := r.Header.Get("Range")
	if value == "" {
		return
	}
	unit, set, _ := strings.Cut(value, "=")
	if r.Method != http.MethodGet || !strings.EqualFold(unit, "bytes") || size == 0 { // no Content-Range describes an empty file
		r.Header.Del("Range")
		return
	}
	ranges := strings.Split(set, ",")
	for i, byteRange := range ranges {
		first, last, ok := strings.Cut(strings.TrimSpace(byteRange), "-")
		switch {
		case !ok:
		case first == "" && last != "" && strings.Trim(last, "0") == "": // a zero-length suffix is unsatisfiable
			ranges[i] = strconv.FormatInt(size, 10) + "-"
		default:
			ranges[i] = clampPosition(first) + "-" + clampPosition(last)
		}
	}
	r.Header.Set("Range", "bytes="+strings.Join(ranges, ","))
}

// clampPosition limits a number to math.MaxInt64, which is still past the end of any file (RFC 9110, 14.1.2).
func clampPosition(digits string) string {
	if n, _ := strconv.ParseUint(digits, 10, 63); n == math.MaxInt64 && strings.Trim(digits, "0123456789") == "" {
		return strconv.FormatUint(n, 10)
	}
	return digits
}
