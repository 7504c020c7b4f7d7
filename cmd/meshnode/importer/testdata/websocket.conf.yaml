# Apps for meshnode, from websocket.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: websocket
    script: # the command that listens on port 8010 of 10.0.0.11, 10.0.0.12, 10.0.0.13, like server.js or npm start
    env: { PORT: 8010 }
    hosts: [ws.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    response_timeout: 10s
