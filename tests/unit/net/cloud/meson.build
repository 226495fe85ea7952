test('cloud-reconcile', executable('test-cloud-reconcile', 'reconcile_test.c', dependencies: [cloud, cmocka]))
test('cloud-settings', executable('test-cloud-settings', 'settings_test.c', link_with: config_files,
                                  include_directories: include_directories('../../config'), dependencies: [cloud, config, cmocka]))
test('cloud-xml', executable('test-cloud-xml', 'xml_test.c', '../../../../src/net/cloud/helper/xml.c',
                             dependencies: [base, jansson, dependency('expat'), cmocka]))
