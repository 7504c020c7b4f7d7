package appfile

import (
	"strings"
)

// devNull is the log path that PM2 users give to discard output.
const devNull = "/dev/null"

func logOptions(c *appConfig) []Option {
	l := &c.app.Logs
	return []Option{
		{Keys: "out_file out_log output out pm_out_log_path", Flags: "output o", Path: true, Policy: Ignored,
			Usage: "`file` also write stdout to this file",
			set:   bindWith(readLogPath, parseString, &l.Out)},
		{Keys: "error_file err_log err_file err error error_log pm_err_log_path", Flags: "error e", Path: true, Policy: Ignored,
			Usage: "`file` also write stderr to this file",
			set:   bindWith(readLogPath, parseString, &l.Err)},
		{Keys: "log_file log pm_log_path", Flags: "log l", Path: true, Policy: Ignored,
			Usage: "`file` also write stdout and stderr to this file",
			set: bindWith(func(v value) (string, error) {
				path, err := readLogPath(v)
				if path == devNull {
					path = ""
				}
				return path, err
			}, parseString, &l.Both)},
		{Keys: "merge_logs combine_logs", Flags: "merge-logs", Policy: Ignored,
			Usage: "use one log file for all workers on a server",
			set: setter{flag: bindBool(&l.Merge).flag, key: func(d *draft, v value) (err error) {
				d.hasMergeLogs = true
				d.app.Logs.Merge, err = v.flag()
				return err
			}}},
		{Keys: "disable_logs", Flags: "disable-logs", Policy: Ignored, Usage: "discard the workers' output", set: bindBool(&l.Off)},
		{Keys: "log_date_format", Flags: "log-date-format", Policy: Ignored,
			Usage: "`format` timestamp format, as in PM2, like \"YYYY-MM-DD HH:mm\"",
			Text:  "format of the timestamp on each line of these log files, as in PM2, like `YYYY-MM-DD HH:mm`",
			set: bindValue(func(v value) (string, error) {
				if v.kind == boolean && v.word == "false" {
					return "", nil
				}
				return v.scalar()
			}, &l.DateFormat)},
		{Keys: "time", Flags: "time", Policy: Ignored, Usage: "timestamp each line of these log files", set: bindBool(&c.timestamps)},
		{Keys: "log_type", Flags: "log-type", Policy: Ignored, Usage: "`type` format of these log files: raw or json (default raw)",
			set: setter{flag: bindLaxFlag(readLogType, &l.JSON, &c.flagErr), key: func(d *draft, v value) error {
				word, err := v.scalar()
				d.app.Logs.JSON = word == "json"
				if err != nil {
					return err
				}
				return one(word, "json", "raw") // an error unless word is one of these
			}}},
	}
}

// rotateOptions returns the options of the log_rotate group, which limit the log files that the node keeps for an app.
func rotateOptions(c *appConfig) []Option {
	l := &c.app.Logs
	return []Option{
		{Keys: "size", Text: "size at which a file is rotated (default 50M)", set: bindValue(value.bytes, &l.FileBytes)},
		{Keys: "keep", Text: "how many rotated files to keep (default 9)",
			set: bindValue(func(v value) (int, error) {
				n, err := v.count()
				if err == nil && n == 0 {
					err = errPositive
				}
				return n, err
			}, &l.Keep)},
		{Keys: "cap", Text: "maximum size of all the app's logs on a server (default 1G)", set: bindValue(value.bytes, &l.Cap)},
	}
}

func readLogPath(v value) (string, error) {
	word, err := v.scalar()
	switch {
	case v.kind == boolean:
		return "", err
	case strings.EqualFold(word, "null"):
		return devNull, err
	}
	return word, err
}

func readLogType(word string) (json bool, err error) {
	word, err = enumParser([]string{"raw", "json"})(word)
	return word == "json", err
}
