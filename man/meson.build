# One page a row. scdoc is needed to build them, not to build haven.
scdoc = find_program('scdoc', required: false)
if scdoc.found()
  foreach page : ['haven.8', 'haven-agents.5', 'haven-alerts.7', 'haven-apply.8', 'haven-arbiters.5', 'haven-checks.7', 'haven-cloud.7', 'haven-compose.5', 'haven-database.8', 'haven-replay-binlog.8', 'haven-run.8', 'haven-scripts.7', 'haven-setup.8', 'haven-databases.5', 'haven-director.5', 'haven-fencing.5', 'haven-filesystem.5', 'haven-groups.5', 'haven-ldirectord.8', 'haven-maintenance.7', 'haven-mirror.5', 'haven-mirror.8', 'haven-postgresql.5', 'haven-protocol-checks.7', 'haven-socket.7', 'haven-volume.5', 'haven-volume.8', 'haven-web.5', 'haven.conf.5', 'havend.8']
    custom_target(page, input: page + '.scd', output: page, feed: true, capture: true, command: [scdoc],
                  install: true, install_dir: get_option('mandir') / 'man' + page.split('.')[-1])
  endforeach
endif
