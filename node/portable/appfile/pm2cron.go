package appfile

import (
	"regexp"
	"strconv"
	"strings"

	"meshnode/node/portable/cron"
)

var (
	isoDate  = regexp.MustCompile(`^\d{4}-\d\d-\d\d[T ]\d\d:\d\d`)
	cronStep = regexp.MustCompile(`^(?:\*|(\d{1,2})(?:-(\d{1,2}))?)/([1-9]\d?)$`)
)

// convertCron rewrites the patterns that only PM2's parser accepts.
func convertCron(v value) (value, string) {
	v = unwrapNumber(v)
	if _, err := cron.Parse(v.word); v.kind != text || err == nil {
		return v, ""
	}
	if isoDate.MatchString(v.word) {
		return value{}, `a single date is ignored; write a pattern like "0 4 * * *"`
	}
	// The ranges of second (optional), minute, hour, day, month and weekday.
	ranges := []struct{ low, high int }{{0, 59}, {0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 7}}
	fields := strings.Fields(v.word)
	if len(fields) < len(ranges)-1 || len(fields) > len(ranges) {
		return v, ""
	}
	for i, r := range ranges[len(ranges)-len(fields):] {
		fields[i] = expandStep(fields[i], r.low, r.high)
	}
	v.word = strings.Join(fields, " ")
	return v, ""
}

// expandStep expands a cron field such as 5/15 into a list of values. PM2 allows a step that is longer than its range, and treats a start
// without an end as a zero-based offset, even for days and months.
func expandStep(field string, low, high int) string {
	m := cronStep.FindStringSubmatch(field)
	if m == nil {
		return field
	}
	from, _ := strconv.Atoi(m[1]) // 0 for *
	to, rangeErr := strconv.Atoi(m[2])
	step, _ := strconv.Atoi(m[3])
	if rangeErr != nil {
		from, to = from+low, high
	}
	if from > to || to > high || step > high-low+1 {
		return field
	}
	var values []string
	for n := from; n <= to; n += step {
		if sunday := high == 7 && n == 7; sunday {
			values = append(values, "0")
		} else {
			values = append(values, strconv.Itoa(n))
		}
	}
	return strings.Join(values, ",")
}
