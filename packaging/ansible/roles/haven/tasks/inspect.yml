- name: Look for the haven command
  ansible.builtin.stat:
    path: /usr/sbin/haven
    get_checksum: false
  register: _haven_program
  failed_when: not _haven_program.stat.exists and not ansible_check_mode

- name: Look for the cluster key
  ansible.builtin.stat:
    path: /etc/haven/key
    follow: true
    checksum_algorithm: sha256
  register: _haven_key
  no_log: true

- name: Look for persistent state
  ansible.builtin.find:
    paths: /var/lib/haven
    file_type: any
    hidden: true
    excludes: lost+found
  register: _haven_state

- name: Find out whether havend is running
  ansible.builtin.command: systemctl is-active havend
  register: _haven_service
  check_mode: false
  changed_when: false
  failed_when: false
