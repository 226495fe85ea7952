# An upgrade runs 'haven restart', so only one node installs packages at a time.
- name: Install the packages from the configured repositories
  ansible.builtin.apt:
    name: "{{ haven_packages }}"
    state: "{{ haven_package_state }}"
  throttle: 1
  when: haven_debs | length == 0

- name: Install the packages from files
  when: haven_debs | length > 0
  block:
    - name: Copy the package files
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: "{{ _haven_deb_directory }}/"
        mode: "0644"
      loop: "{{ haven_debs }}"
      register: _haven_copied
      diff: false

    # The apt module cannot install several files that depend on each other.
    - name: Install the package files
      ansible.builtin.command:
        argv: >-
          {{ ['apt-get', 'install', '--simulate' if ansible_check_mode else '--yes']
             + haven_debs | map('basename') | map('regex_replace', '^', _haven_deb_directory ~ '/') | list }}
      environment:
        DEBIAN_FRONTEND: noninteractive
        LC_ALL: C
      register: _haven_installed
      changed_when: _haven_installed.stdout is search('(?m)^(Inst|Setting up) ')
      check_mode: false
      throttle: 1
      when: not (ansible_check_mode and _haven_copied is changed)
