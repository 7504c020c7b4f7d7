# Apps for meshnode, from snippets.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: shop
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [shop.example.com, www.shop.example.com]
    max_body: 10M
    compress: true
    sticky: cookie
  - name: api
    script: # the command that listens on port 4000, like server.js or npm start
    env: { PORT: 4000 }
    hosts: [api.example.com]
    tls: manual
    max_body: 10M
    compress: true
    sticky: cookie
