# Apps for meshnode, from spa-api.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: example
    root: /var/www/frontend/dist
    spa: true
    hosts: [www.example.com, example.com]
    redirects:
      example.com/*: https://www.example.com/*
    locations:
      "*.css *.js *.woff2": { headers: { Cache-Control: "max-age=31536000" } }
  - name: api
    script: # the command that listens on port 5000, like server.js or npm start
    env: { PORT: 5000 }
    hosts: [www.example.com]
    paths: [/api*]
    request_headers: { X-Tenant: main }
    max_body: 50M
    locations:
      "*.css *.js *.woff2": { headers: { Cache-Control: "max-age=31536000" } }
