- name: Change the configuration of an existing cluster
  when:
    - inventory_hostname == _haven_coordinator
    - not _haven_is_new
    - not ansible_check_mode or _haven_service.rc == 0
  block:
    - name: Wait for quorum
      ansible.builtin.command: haven wait quorum --timeout {{ haven_timeout | int }}s
      check_mode: false
      changed_when: false

    - name: Run haven apply
      ansible.builtin.command:
        argv: >-
          {{ ['haven', 'apply', '--json'] + (['--dry-run'] if ansible_check_mode else [])
             + (['--force'] if haven_apply_force | bool else []) + [_haven_staged.path] }}
      register: _haven_applied
      check_mode: false
      changed_when: _haven_applied.rc == 0 and (_haven_applied.stdout | from_json).changed

    - name: Show the changes and their effects
      ansible.builtin.debug:
        msg: "{{ _haven_applied.stdout | from_json }}"
      when: _haven_applied is changed

- name: Wait for the result
  when:
    - not ansible_check_mode
    - hostvars[_haven_coordinator]._haven_applied is changed or _haven_hosts | map(attribute='_haven_started') | select('changed') | list
  block:
    - name: Wait until every node has quorum
      ansible.builtin.command: haven wait quorum --timeout {{ haven_timeout | int }}s
      changed_when: false

    - name: Wait until the services are up
      ansible.builtin.command: haven status --json
      register: _haven_query
      until: _haven_query.rc == 0 and not _haven_outages | trim
      retries: "{{ haven_timeout | int }}"
      delay: 1
      changed_when: false
      ignore_errors: true
      no_log: true # the next task prints the part that matters

    - name: Check that the services are up
      ansible.builtin.assert:
        that: _haven_query is succeeded
        fail_msg: >-
          The configuration is in effect, but not all services are up:
          {{ _haven_outages | trim if _haven_query.rc == 0 else _haven_query.stderr }} see 'haven status'.
        quiet: true
