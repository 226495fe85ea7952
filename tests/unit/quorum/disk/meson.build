foreach name : ['format', 'pill', 'voter']
  test('disk-' + name, executable('test-disk-' + name, name + '_test.c', link_with: cluster_sample, dependencies: [pill, cmocka],
                                  c_args: '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden')))
endforeach
test('disk-fence', executable('test-disk-fence', 'fence_disk_test.c', dependencies: [disk_area, pill, cmocka],
                              c_args: '-DPROGRAM="@0@"'.format(haven_fence_disk.full_path())), depends: haven_fence_disk, timeout: 120)
