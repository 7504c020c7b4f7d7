// Package scenarios measures how many clients get their answer while servers fail or are overloaded: "make bench-traffic". It sends the
// scenarios of balancer/sim/traffic to real servers, through meshnode, NGINX and HAProxy in turn, overloads two real apps, and sets
// servers far apart.
package scenarios
