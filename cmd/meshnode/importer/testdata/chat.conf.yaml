# Apps for meshnode, from chat.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: chat
    root: /var/www/chat/build
    spa: true
    hosts: [chat.example.org]
  - name: socket.io
    script: # the command that listens on port 5000, like server.js or npm start
    env: { PORT: 5000 }
    hosts: [chat.example.org]
    paths: [/socket.io]
    redirects:
      /socket.io: /socket.io/
    sticky: cookie
