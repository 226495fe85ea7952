takeover_test_deps = [vip, base, mnl, uv, cmocka]
takeover_lab = static_library('takeover-lab', 'lab.c', dependencies: takeover_test_deps)
test('takeover-packets', executable('takeover-packets', 'packets.c', dependencies: takeover_test_deps))
test('takeover-interfaces', executable('takeover-interfaces', 'interfaces.c', dependencies: takeover_test_deps))
foreach name : ['kernel', 'asking']
  test('takeover-' + name, executable('takeover-' + name, name + '.c', 'owner.c', link_with: takeover_lab, dependencies: takeover_test_deps),
       timeout: 120)
endforeach
test('takeover-ahead', executable('takeover-ahead', 'ahead.c', link_with: takeover_lab, dependencies: takeover_test_deps))
test('takeover-tables', executable('takeover-tables', 'tables.c', link_with: takeover_lab, dependencies: takeover_test_deps))
test('takeover-gate', executable('takeover-gate', 'gate.c', dependencies: takeover_test_deps))
benchmark('takeover-speed', executable('takeover-speed', 'speed.c', link_with: takeover_lab, dependencies: takeover_test_deps),
          timeout: 180)
