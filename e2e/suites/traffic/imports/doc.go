// Package imports tests imported NGINX configurations against a running NGINX.
package imports
