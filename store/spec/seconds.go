package spec

import "time"

// Seconds converts a number of seconds, the configuration's unit of time, to a Duration.
func Seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
