package join

// Counters of failed authentication attempts.
var (
	metricWrongCodes  = []string{"node", "wrong_codes"}  // admission codes that matched no waiting server
	metricWrongTokens = []string{"node", "wrong_tokens"} // rejected join tokens
	metricFalseNames  = []string{"node", "false_names"}  // peers whose claimed identity did not match their certificate
)

func (j *Joiner) incrCounter(name []string) {
	if j.opts.Metrics != nil {
		j.opts.Metrics.IncrCounter(name, 1)
	}
}
