# Apps for meshnode, from cdn.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: nodes
    script: # the command that listens on ports 3001, 3002 and 3003, like server.js or npm start
    env: { PORT: 3001 }
    instances: 3
    hosts: [www.example.net]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    trusted_proxies: [10.0.0.0/8]
    locations:
      "*.js *.css *.woff2 *.woff *.png *.jpeg *.jpg *.svg": { headers: { Cache-Control: "max-age=604800" } }
