// Package cloud tests the cloud examples against mocks of the providers, and wildcard certificates.
package cloud
