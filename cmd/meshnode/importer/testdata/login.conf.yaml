# Apps for meshnode, from login.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: accounts
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [accounts.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    rate_limit: 5001/100.02s
    limits: { connections_per_client: 100 }
    locations:
      "=/login": { rate_limit: 2001/24012s }
