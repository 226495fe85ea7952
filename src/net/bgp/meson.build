# haven-bgp queries BIRD or FRR. haven-core links only the format of its report.
bgp_report_lib = static_library('bgp_report', 'report.c', include_directories: inc, dependencies: base)
bgp_report = declare_dependency(link_with: bgp_report_lib, include_directories: inc, dependencies: base)

helpers += {'haven-bgp': {
  'sources': files('bird.c', 'frr.c', 'main.c', 'query.c'),
  'dependencies': [bgp_report, jansson],
  'link_with': sandbox_lib,
}}
