# Apps for meshnode, from hidden.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: old
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [old.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    locations:
      /: { headers: { X-Powered-By: null } }
      /storage: { deny: [all] }
      /vendor: { deny: [all] }
      "=/xmlrpc.php": { deny: [all] }
      ".*": { deny: [all] }
      "*.sql *.bak *.log *.ini": { deny: [all] }
