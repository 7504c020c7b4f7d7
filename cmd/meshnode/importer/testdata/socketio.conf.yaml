# Apps for meshnode, from socketio.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: nodes
    script: # the command that listens on ports 3000, 3001, 3002 and 3003, like server.js or npm start
    env: { PORT: 3000 }
    instances: 4
    hosts: [chat.example.com]
    tls: manual
    redirects:
      /socket.io: /socket.io/
    sticky: cookie
