# haven-bgp queries BIRD or FRR. haven-core links only the format of its report.
bgp_report_lib = static_library('bgp_report', 'report.c', include_directories: inc, dependencies: base)
bgp_report = declare_dependency(link_with: bgp_report_lib, include_directories: inc, dependencies: base)

haven_bgp = executable('haven-bgp', 'main.c', 'bird.c', 'frr.c', 'query.c', dependencies: [bgp_report, jansson],
                       link_with: sandbox_lib, link_whole: helper_lib, include_directories: inc, install: true, install_dir: libexecdir)
