package main

import (
	"fmt"
	"strconv"
	"strings"
)

// kindRates sends new connections to the four servers of kindSkew at rising rates, up to beyond their capacity.
const (
	kindRates = "rates"
	ratesName = "new connections at rising rates"
)

// rateModes are the loads, as shares of the four servers' capacity.
var rateModes = []string{"90 %", "100 %", "110 %", "125 %"}

// rate is how many requests a second a job sends to the four servers.
func (j job) rate() int {
	percent, err := strconv.Atoi(strings.TrimSuffix(j.Mode, " %"))
	if err != nil {
		percent = skewPercent
	}
	return skewRate * percent / skewPercent
}

func ratesTable(results []result) string {
	var rows [][]string
	for _, mode := range rateModes {
		rows = append(rows, rowsOf(results, kindRates, mode, 7, func(_, name string, rs []result) []string {
			return append([]string{policyOf(name), fmt.Sprintf("%s, %d a second", mode, rs[0].Job.rate())}, latencies(rs)...)
		})...)
	}
	text := table("Up to more than four servers can do, ms", []string{"front", "load", "p50", "p99", "p99.9", "most", "failed"}, rows)
	if text == "" {
		return ""
	}
	return text + fmt.Sprintf("\nThe same servers and requests, a new connection for each, for %.0f s.\n", skewTime.Seconds())
}
