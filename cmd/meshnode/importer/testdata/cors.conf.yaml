# Apps for meshnode, from cors.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: api
    script: # the command that listens on port 4000, like server.js or npm start
    env: { PORT: 4000 }
    hosts: [api.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    headers: { Access-Control-Allow-Origin: https://app.example.org }
