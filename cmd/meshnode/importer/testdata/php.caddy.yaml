# Apps for meshnode, from php.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: blog
    script: # the program that runs the scripts in /var/www/wordpress, like php -S 127.0.0.1:$PORT -t /var/www/wordpress
    env: { PORT: 3000 }
    hosts: [blog.example.com]
    mode: port
  - name: app
    script: # the command of the container app (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 8080 }
    hosts: [app.example.com]
