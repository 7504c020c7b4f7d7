// Package foldername gives an app or a project of any name a folder of its own in the data folder.
//
// Concurrency: the function is pure.
package foldername
