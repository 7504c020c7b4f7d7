// Package nextjs tests a real Next.js app on several servers: what its editors and visitors see, and what the nodes answer themselves.
package nextjs
