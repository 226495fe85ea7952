- name: Validate the configuration
  ansible.builtin.command:
    argv: [haven, check, --print, "{{ _haven_staged.path }}"]
  register: _haven_checked
  check_mode: false
  changed_when: false

# 'haven init' gives a node a vote. A node that has lost its state might have voted already, and must get its vote back from the
# other nodes instead. The cluster therefore counts as new only if the play has seen every node.
- name: Check that the play covers all nodes of a new cluster
  ansible.builtin.assert:
    that: _haven_checked.stdout_lines | select('match', 'node ') | list | length == ansible_play_hosts | length
    fail_msg: >-
      No host of this play belongs to a cluster yet, and the hosts are not the nodes of the configuration.
      To create a cluster, include all its nodes in the play. To add or reinstall a node, include a running node.
    quiet: true
  run_once: true
  when: _haven_is_new

- name: Check the existing keys
  ansible.builtin.assert:
    that: _haven_with_key | map(attribute='_haven_key.stat.checksum') | unique | length in ([0, 1] if _haven_is_new else [1])
    fail_msg: >-
      The hosts have different keys in /etc/haven/key, or the cluster exists and no host has its key. The role never replaces a key.
      Remove the wrong file, finish 'haven rotate-key', or restore the key on one node.
    quiet: true
  run_once: true

- name: Distribute the cluster key
  when: _haven_with_key | length < ansible_play_hosts | length
  vars:
    _haven_key_source: "{{ (_haven_with_key + _haven_hosts) | map(attribute='inventory_hostname') | first }}"
  block:
    - name: Generate the key
      ansible.builtin.command: haven keygen
      when: inventory_hostname == _haven_key_source and not _haven_key.stat.exists

    - name: Read the key
      ansible.builtin.slurp:
        src: /etc/haven/key
      register: _haven_key_file
      no_log: true
      when: inventory_hostname == _haven_key_source and not ansible_check_mode

    - name: Install the key
      ansible.builtin.copy:
        content: "{{ '' if ansible_check_mode else hostvars[_haven_key_source]._haven_key_file.content | b64decode }}"
        dest: /etc/haven/key
        owner: root
        group: root
        mode: "0600"
        force: false
      no_log: true
      diff: false

# In an existing cluster, only 'haven apply' replaces the file.
- name: Install the first configuration
  ansible.builtin.copy:
    content: "{{ _haven_config }}"
    dest: /etc/haven/haven.conf
    owner: root
    group: root
    mode: "0600"
    force: "{{ _haven_is_new }}"
    backup: true
  register: _haven_first_config
  diff: false

- name: Create the persistent state of a new cluster
  ansible.builtin.command: haven init
  when: _haven_is_new

- name: Start havend
  ansible.builtin.systemd:
    name: havend
    enabled: true
    state: started
  register: _haven_started
