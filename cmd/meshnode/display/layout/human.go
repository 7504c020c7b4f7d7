package layout

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// HumanDuration shows seconds by their two largest units: "42s", "4m12s", "2h3m", "5d4h".
func HumanDuration(seconds float64) string {
	if math.IsNaN(seconds) || seconds <= 0 {
		return "0s"
	}
	const day = 86400
	s := int64(math.Min(seconds, 1e12))
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%ds", s/60, s%60)
	case s < day:
		return fmt.Sprintf("%dh%dm", s/3600, s%3600/60)
	default:
		return fmt.Sprintf("%dd%dh", s/day, s%day/3600)
	}
}

// HumanBytes shows a size with one digit behind the point: "64.2MiB".
func HumanBytes(n uint64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	value, units := float64(n)/1024, []string{"KiB", "MiB", "GiB", "TiB", "PiB"}
	for value >= 1023.95 && len(units) > 1 { // it would be shown as 1024.0
		value, units = value/1024, units[1:]
	}
	return fmt.Sprintf("%.1f%s", value, units[0])
}

// HumanShare shows a share in [0,1] as a percentage.
func HumanShare(share float64) string {
	if math.IsNaN(share) {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100*share)
}

// HumanSeconds shows a time limit given in seconds: "30s", "1m30s".
func HumanSeconds(seconds float64) string {
	return time.Duration(seconds * float64(time.Second)).String()
}

// Plural returns "1 worker", "2 workers".
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// OrDash returns a dash in place of nothing.
func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// ListOrDash joins a list with commas.
func ListOrDash(list []string) string { return OrDash(strings.Join(list, ",")) }

// HumanRate shows how often something happens in a second.
func HumanRate(n float64) string {
	if n < 9.95 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}
