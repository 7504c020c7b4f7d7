package cron

import (
	"slices"
	"strconv"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

// Parse reads when workers are replaced by the clock: five fields, six with seconds first, or a word like @daily. The day L is the last of the month.
func Parse(text string) (cron.Schedule, error) {
	parser, err := cron.TryNewParser(cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.DomL | cron.Month | cron.Dow | cron.Descriptor)
	if err != nil {
		return nil, err
	}
	return parser.Parse(withoutWholeSteps(text))
}

// withoutWholeSteps puts the first value in the place of a step over all of them, which the parser refuses: people write "*/60" for every hour.
func withoutWholeSteps(text string) string {
	fields := strings.Fields(text)
	if len(fields) > 1 && strings.Contains(fields[0], "TZ=") {
		return fields[0] + " " + withoutWholeSteps(strings.Join(fields[1:], " "))
	}
	sizes := []int{60, 60, 24, 31, 12, 7}
	for i := range fields {
		at := i + len(sizes) - len(fields)
		if at < 0 {
			return text
		}
		first := "0"
		if slices.Contains([]int{31, 12}, sizes[at]) {
			first = "1"
		}
		parts := strings.Split(fields[i], ",")
		for k, part := range parts {
			if part == "*/"+strconv.Itoa(sizes[at]) {
				parts[k] = first
			}
		}
		fields[i] = strings.Join(parts, ",")
	}
	return strings.Join(fields, " ")
}

// Due reports whether a time of the pattern has come after since, and not after now.
func Due(pattern string, since, now time.Time) bool {
	next := FindNext(pattern, since)
	return !next.IsZero() && !next.After(now)
}
