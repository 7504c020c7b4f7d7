// Package reconcile makes this node's workers match the cluster's configuration. Plan lists the steps from the running to the wanted state,
// and Loop performs them whenever either changes. Next decides how the leader rolls a release out across the nodes.
// JudgeUptime tells the leader and the client whether new workers have stayed up.
//
// It is level-triggered: every round looks at the whole, so a lost event or a failed step is made good by the next round. It
// starts no process and reads no clock; package node gives it both sides and an Actuator.
//
// Concurrency: Plan, Next and JudgeUptime are pure; Loop.Run calls the Actuator from its caller's goroutine alone.
//
// Errors: none; what a step did shows in the next State.
//
// Read plan.go, loop.go, spread.go, turns.go, then errorrate.go and uptime.go.
package reconcile
