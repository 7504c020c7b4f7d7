# Apps for meshnode, from office.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: intranet
    script: # the command that listens on port 8080, like server.js or npm start
    env: { PORT: 8080 }
    hosts: [intranet.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    allow: [10.0.0.0/8, 192.168.1.20]
    locations:
      /reports*: { allow: [10.0.0.0/16], deny: [10.0.0.5] }
      /status*: { allow: false }
      "=/ping": { allow: [127.0.0.1] }
