# Minimal Debian systems: `meson test --suite fresh`, as root, with a Debian mirror within reach.
foreach name, codename : {'12': 'bookworm', '13': 'trixie'}
  fresh_env = lab_env # a copy
  fresh_env.set('HAVEN_DEBIAN', codename)
  fresh_tests = files('test_install.py', 'test_package.py', 'test_frozen_unit.py')
  if codename == 'bookworm'
    fresh_tests += files('test_ansible.py')
  endif
  test('fresh-debian-' + name, find_program('run'), args: fresh_tests, suite: ['lab', 'fresh'],
       env: fresh_env, timeout: 7200, depends: lab_tools)
endforeach

test('fresh-databases', find_program('run'), args: files('test_databases.py'), suite: ['lab', 'fresh'], env: lab_env, timeout: 3600,
     depends: lab_tools, priority: -2)

cross_env = lab_env # a copy
cross_env.set('HAVEN_DEBIAN', 'trixie')
foreach architecture, priority : {'arm64': 1, 'i386': -1} # the longest first, the shortest last
  test('fresh-cross-' + architecture, find_program('run'), args: [files('test_cross.py'), '-k', architecture], suite: ['lab', 'fresh'],
       env: cross_env, timeout: 7200, depends: lab_tools, priority: priority)
endforeach
