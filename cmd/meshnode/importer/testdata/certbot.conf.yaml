# Apps for meshnode, from certbot.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: blog
    script: # the command that listens on port 2368, like server.js or npm start
    env: { PORT: 2368 }
    hosts: [blog.example.org, www.blog.example.org]
