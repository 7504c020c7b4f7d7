package cron

import (
	"slices"
	"strconv"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

// Parse parses a cron pattern: five fields, six with seconds first, or a descriptor like @daily. Day L is the last day of the month.
func Parse(text string) (cron.Schedule, error) {
	options := cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.DomL | cron.Month | cron.Dow | cron.Descriptor
	if namesBothDays(strings.Fields(text)) {
		options |= cron.DowOrDom
	}
	parser, err := cron.TryNewParser(options)
	if err != nil {
		return nil, err
	}
	return parser.Parse(replaceFullSteps(text))
}

// namesBothDays reports whether a day of the month and a weekday are named. Either is then enough, as in crontab(5).
func namesBothDays(fields []string) bool {
	return len(fields) >= 5 && fields[len(fields)-3][0] != '*' && fields[len(fields)-1][0] != '*'
}

// replaceFullSteps replaces a step that spans a whole field ("*/60" for hourly), which the parser rejects, with the field's first value.
func replaceFullSteps(text string) string {
	fields := strings.Fields(text)
	if len(fields) > 1 && strings.Contains(fields[0], "TZ=") {
		return fields[0] + " " + replaceFullSteps(strings.Join(fields[1:], " "))
	}
	fieldSizes := []int{60, 60, 24, 31, 12, 7}
	for i := range fields {
		at := i + len(fieldSizes) - len(fields)
		if at < 0 {
			return text
		}
		first := "0"
		if slices.Contains([]int{31, 12}, fieldSizes[at]) {
			first = "1"
		}
		parts := strings.Split(fields[i], ",")
		for k, part := range parts {
			if part == "*/"+strconv.Itoa(fieldSizes[at]) {
				parts[k] = first
			}
		}
		fields[i] = strings.Join(parts, ",")
	}
	return strings.Join(fields, " ")
}

// IsDue reports whether pattern matches a time in the interval (since, now].
func IsDue(pattern string, since, now time.Time) bool {
	next := FindNext(pattern, since)
	return !next.IsZero() && !next.After(now)
}
