cluster_sample = static_library('cluster-sample', 'sample.c', dependencies: [cluster, cmocka])
test('cluster-document', executable('test-cluster-document', 'document_test.c', link_with: cluster_sample,
                                    c_args: '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden'),
                                    dependencies: [cluster, cmocka]))
cluster_bench = static_library('cluster-bench', 'bench.c', dependencies: [cluster, cmocka])
foreach name : ['brain', 'copies']
  test('cluster-' + name, executable('test-cluster-' + name, name + '_test.c', link_with: cluster_bench,
                                     dependencies: [base, cluster, cmocka]))
endforeach
foreach name : ['placement', 'mirror_placement', 'timing', 'pace', 'pauses', 'speed', 'witness', 'register', 'arbiter_fence']
  cluster_test = executable('test-cluster-' + name, name + '_test.c', dependencies: [base, cluster, cmocka])
  test('cluster-' + name, cluster_test, suite: name == 'placement' ? ['costly'] : [])
  if name == 'speed'
    benchmark('cluster-step-cost', cluster_test, args: '--benchmark')
  endif
endforeach
