// Package capacity tests clusters that grow and shrink: the capacity estimate, the autoscaling job and heavy server churn.
package capacity
