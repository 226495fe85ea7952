# Configures and supervises the NFS server (NFS-Ganesha) of a group.
helpers += {'haven-nfs': {
  'sources': files('exports.c', 'locks.c', 'main.c', 'notify.c', 'process.c', 'rpc_client.c'),
  'dependencies': [agent],
}}
