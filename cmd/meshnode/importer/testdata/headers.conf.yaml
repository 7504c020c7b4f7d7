# Apps for meshnode, from headers.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: my
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [my.example.org]
    tls: manual
    headers: { X-Powered-By: null, X-Content-Type-Options: nosniff }
    redirects:
      /embed: /embed/
    locations:
      /: { headers: { Strict-Transport-Security: "max-age=63072000; includeSubDomains; preload", X-Frame-Options: DENY, Referrer-Policy: strict-origin-when-cross-origin, "+Content-Security-Policy": "default-src 'self'; img-src 'self' data:" }, request_headers: { X-Auth-User: null, X-Environment: production } }
      /embed: {}
