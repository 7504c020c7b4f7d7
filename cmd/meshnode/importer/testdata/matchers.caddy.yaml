# Apps for meshnode, from matchers.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: example
    root: /srv/www
    hosts: [example.com]
    redirects:
      /old: /new
  - name: api
    script: # the command that listens on ports 5000 and 5001, like server.js or npm start
    env: { PORT: 5000 }
    instances: 2
    hosts: [example.com]
    paths: [/api, /auth]
    response_timeout: 300s
    sticky: address
    health: { path: /healthz }
