# Apps for meshnode, from spa.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    root: /srv/app
    spa: true
    hosts: [app.example.org, www.app.example.org]
    compress: true
    locations:
      /assets: { headers: { Cache-Control: "public, max-age=31536000, immutable" } }
  - name: api
    script: # the command of the container api (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 8080 }
    hosts: [app.example.org, www.app.example.org]
    paths: [/api]
    headers: { X-Powered-By: null }
    request_headers: { X-Tenant: eu }
    compress: true
