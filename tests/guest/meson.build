# Real machines with kernels of their own (user-mode-linux). `meson test --suite guest`, as root. They compute more than the
# lab's files do, so they begin between those, two at a time: the number says before which.
# `moving` runs alone, because heartbeat's shell scripts in two guests miss their deadlines on a busy machine.
guests = {'ldirectord': 101, 'shared': 101, 'drbd': 98, 'clients': 93, 'reservation': 92, 'volumes': 91, 'watchdog': 90, 'director': 87,
          'director_connections': 86, 'director_pair': 83, 'moving': 102, 'hung_disk': 79, 'tables': 80, 'guest_itself': 77, 'pill': 74, 'serial_pair': 74,
          'drbd_disks': 73, 'imported': 72, 'nfs': 71, 'postgresql_oom': 70, 'vrf': 70}
foreach name, first : guests
  test('guest-' + name, find_program('run'), args: meson.current_source_dir() / 'test_' + name + '.py', suite: ['lab', 'guest'],
       env: lab_env, timeout: 3000, depends: lab_tools, priority: first, is_parallel: name != 'moving')
endforeach
