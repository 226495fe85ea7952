# The check types that have their settings and their probe in one file.
check_type_sources = []
foreach line : fs.read('check_list.def').split('\n')
  if line.startswith('CHECK_TYPE_FILE(')
    check_type_sources += files('../monitor/check/types' / line.split(',')[1].split(')')[0].strip() + '.c')
  endif
endforeach

# The definition of a check, which is the only part of the configuration that haven-checker needs.
config_check_lib = static_library(
  'config_check', 'check.c', 'strict.c', 'parser/argv.c', 'parser/syntax_tree.c', 'parser/unicode.c', 'schema/check.c', 'value/basic.c',
  'value/check.c', 'value/url.c', check_type_sources,
  include_directories: inc, dependencies: [base, base_headers],
  c_args: [optimize_sanitized, '-DCHECK_SETTINGS_ONLY', pq.found() ? '-DHAVE_POSTGRESQL' : [], mariadb.found() ? '-DHAVE_MYSQL' : []])
config_check = declare_dependency(link_with: config_check_lib, include_directories: inc, dependencies: base)

resource_table_source = files('resource_table.c')
config_lib = static_library(
  'config', resource_table_source, resource_settings_sources, 'alert.c', 'cluster_settings.c', 'config.c', 'fence_agents.c', 'links.c',
  'node_attributes.c', 'node_overrides.c', 'ports.c', 'resource_section.c', 'resource_type.c', 'same.c', 'unfence.c',
  'witness_config.c',
  'build/build.c', 'build/director.c', 'build/settings.c', 'build/watch.c', 'output/diff.c', 'output/digest.c', 'output/print.c',
  'output/secret.c', 'parser/parser.c', 'parser/scanner.c', 'parser/source_file.c', 'parser/spelling.c', 'resource/cloud_provider.c',
  'resource/freeze.c', 'resource/lvm_volume.c', 'resource/mac.c', 'resource/mirror.c', 'resource/nfs.c',
  'resource/ocf.c', 'resource/replicas.c', 'schema/bgp.c', 'schema/group.c', 'schema/schema.c', 'validate/check.c',
  'validate/constraints.c', 'validate/fence_targets.c', 'validate/links.c', 'validate/validate.c', 'validate/watch.c',
  'validate/resource/address.c', 'validate/resource/cloud_provider.c', 'validate/resource/director.c', 'validate/resource/filesystem.c',
  'validate/resource/gluster.c', 'validate/resource/mirror.c', 'validate/resource/replication.c',
  'value/address.c', 'value/group.c', 'value/cluster.c', 'value/json_syntax.c', 'value/period.c', 'value/template.c', 'value/watch.c',
  include_directories: inc,
  c_args: [optimize_sanitized, curl.version().version_compare('<7.87') or curl.version().version_compare('>=8.6') ? ['-DCURL_BEGINS_TLS_IN_LDAP'] : []],
  dependencies: [base, cluster, config_check])
config = declare_dependency(link_with: config_lib, include_directories: inc,
                            dependencies: [base, cluster, config_check])
