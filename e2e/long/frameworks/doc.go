// Package frameworks tests projects of Next.js, Nuxt, Remix and SvelteKit from one server to four.
package frameworks
