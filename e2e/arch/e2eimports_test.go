package arch

import "maps"

// table has the imports of all rooms.
var table = func() map[string][]uses {
	all := maps.Clone(productTable)
	maps.Copy(all, nodeTable)
	maps.Copy(all, controlTable)
	maps.Copy(all, e2eTable)
	return all
}()

// e2eTable says what the tools of the end-to-end tests may import.
var e2eTable = map[string][]uses{
	"e2e/smoke": nil, // the short end-to-end tests
	"e2e/fixture": {
		{"e2e/lab", "the binary, and the apps of the tests"},
	},
	"e2e/traffic": {
		{"e2e/lab", "hosts, nodes and clients"},
		{"e2e/bench/load", "requests that are sent once and followed one by one"},
	},
	"e2e/suite": {
		{"e2e/traffic", "asks whether an app serves"},
		{"e2e/fixture", "scripts and programs"},
		{sysUnix, "gives a flood the lowest priority"},
		{"e2e/lab", "hosts, nodes, clients and faults"},
		{"node/api", "reads what the control API answers, with its own types"},
		{"golang.org/x/net/http2", "floods of frames"},
	},
	"e2e/project": {
		{"e2e/suite", "a folder that is deployed"},
		{"e2e/traffic", "asks whether an app serves"},
		{"e2e/fixture", "files"},
		{"e2e/lab", "nodes"},
	},
	"e2e/arch": nil, // reads the source, imports nothing of it
	"e2e/lab": {
		{"node/api", "reads what the command line answers, with its own types"},
		{"e2e/lab/wire", "cables that delay, lose and cut"},
		{sysUnix, "makes hosts of network namespaces"},
	},
	"e2e/lab/wire": {
		{sysUnix, "makes TAP devices in namespaces"},
	},
	"e2e/random": {
		{"e2e/lab", "hosts, nodes, clients and faults"},
		{"node/api", "reads what the control API answers, with its own types"},
		{"store/spec", "reads the configuration that apps have"},
	},
	"e2e/bench": {
		{"e2e/bench/contender", "supervisors that are compared"},
		{"e2e/bench/front", "load balancers that are compared"},
		{"e2e/bench/load", "the requests"},
	},
	"e2e/bench/front": {
		{"e2e/bench/contender", "finds processes and runs command lines"},
	},
	"e2e/bench/contender": {{sysUnix, "the exact CPU time of a process"}},
	"e2e/bench/load":      nil, // plain HTTP on plain connections
	"e2e/demo":            nil, // uses meshnode as an operator does, through the command line
	"e2e/demo/goapp":      nil, // its app where there is no Node.js
	"e2e/apps/program":    nil, // stands for any server that is no Node.js
	"e2e/apps/witness":    nil, // the same, which says of itself what the random test asks for
}
