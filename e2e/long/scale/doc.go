// Package scale tests 1,000 apps, 2 GB of logs and deploys of 1 GB.
package scale
