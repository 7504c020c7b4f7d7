apps:
  - { name: blog, script: blog.js, instances: 1, hosts: [blog.test], tls: off, root: public, shared_paths: [public], out_file: logs/blog.log }
