package appfile

import (
	"strings"
)

// nowhere is the file that PM2's users name to keep nothing.
const nowhere = "/dev/null"

// logOptions say what is kept of the workers' output, and in which further files.
func logOptions(c *choices) []Option {
	l := &c.app.Logs
	return []Option{
		{Keys: "out_file out_log output out pm_out_log_path", Flags: "output o", Path: true, Beside: LeftOut, Usage: "`file` a further file for standard output",
			set: into(logFile, plain, &l.Out)},
		{Keys: "error_file err_log err_file err error error_log pm_err_log_path", Flags: "error e", Path: true, Beside: LeftOut, Usage: "`file` a further file for standard error",
			set: into(logFile, plain, &l.Err)},
		{Keys: "log_file log pm_log_path", Flags: "log l", Path: true, Beside: LeftOut, Usage: "`file` a further file for both",
			set: into(func(v value) (string, error) {
				path, err := logFile(v)
				if path == nowhere {
					path = ""
				}
				return path, err
			}, plain, &l.Both)},
		{Keys: "merge_logs combine_logs", Flags: "merge-logs", Beside: LeftOut, Usage: "keep one file of output for all workers of a server",
			set: setter{flag: onOff(&l.Merge).flag, key: func(d *draft, v value) (err error) {
				d.mergeSaid = true
				d.app.Logs.Merge, err = v.flag()
				return err
			}}},
		{Keys: "disable_logs", Flags: "disable-logs", Beside: LeftOut, Usage: "keep no output", set: onOff(&l.Off)},
		{Keys: "log_date_format", Flags: "log-date-format", Beside: LeftOut, Usage: "`format` form of that time, as PM2 has it, like \"YYYY-MM-DD HH:mm\"",
			Text: "form of the time at the beginning of each line of these files, as PM2 has it, like `YYYY-MM-DD HH:mm`",
			set: same(func(v value) (string, error) {
				if v.kind == boolean && v.word == "false" {
					return "", nil
				}
				return v.scalar()
			}, &l.DateFormat)},
		{Keys: "time", Flags: "time", Beside: LeftOut, Usage: "begin each line of these files with the time", set: onOff(&c.time)},
		{Keys: "log_type", Flags: "log-type", Beside: LeftOut, Usage: "`type` form of these files: raw or json (default raw)",
			set: setter{flag: loose(readLogType, &l.JSON, &c.wrong), key: func(d *draft, v value) error {
				word, err := v.scalar()
				d.app.Logs.JSON = word == "json"
				if err != nil {
					return err
				}
				return one(word, "json", "raw")
			}}},
	}
}

// rotateOptions bound the files that a node keeps of the output.
func rotateOptions(c *choices) []Option {
	l := &c.app.Logs
	return []Option{
		{Keys: "size", Text: "size at which a file is rotated (default 50M)", set: same(value.bytes, &l.FileBytes)},
		{Keys: "keep", Text: "older files that are kept (default 9)",
			set: same(func(v value) (int, error) {
				n, err := v.count()
				if err == nil && n == 0 {
					err = errPositive
				}
				return n, err
			}, &l.Keep)},
		{Keys: "cap", Text: "size of all files of the app on a server (default 1G)", set: same(value.bytes, &l.Cap)},
	}
}

// logFile reads the path of a file; true and false name none.
func logFile(v value) (string, error) {
	word, err := v.scalar()
	switch {
	case v.kind == boolean:
		return "", err
	case strings.EqualFold(word, "null"):
		return nowhere, err
	}
	return word, err
}

func readLogType(word string) (json bool, err error) {
	word, err = among([]string{"raw", "json"})(word)
	return word == "json", err
}
