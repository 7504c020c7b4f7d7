# Apps for meshnode, from php.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: blog
    script: # the program that runs the scripts in /var/www/wordpress, like php -S 127.0.0.1:$PORT -t /var/www/wordpress
    env: { PORT: 3001 }
    hosts: [blog.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    mode: port
  - name: chat
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [blog.example.com]
    paths: [/chat]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    redirects:
      /chat: /chat/
