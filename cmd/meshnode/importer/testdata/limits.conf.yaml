# Apps for meshnode, from limits.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    script: # the command that listens on ports 3000 and 3001, like server.js or npm start
    env: { PORT: 3000 }
    instances: 2
    hosts: [app.example.net]
    tls: manual
    headers: { Strict-Transport-Security: "max-age=63072000" }
    trusted_proxies: [10.0.0.0/8]
    proxy_protocol: true
    redirects:
      /old/*: { to: /new, code: 302 }
    locations:
      /login*: { rate_limit: 6/6s }
    sticky: cookie
