test('bgp-helper', pytest, args: ['-q', '-p', 'no:cacheprovider', files('helper_test.py')],
     env: {'HAVEN_BGP': haven_bgp.full_path()}, depends: haven_bgp, timeout: 120)
test('bgp-report', executable('test-bgp-report', 'report_test.c', dependencies: [bgp_report, cmocka]))
