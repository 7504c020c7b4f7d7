// Package foldername maps any app or project name to a safe, unique folder name for use in the data folder.
//
// Concurrency: the function is pure.
package foldername
