// Package capacity tests clusters that grow and shrink: the capacity figure, the scaling job, and many servers that come and go.
package capacity
