- name: Reboot the node
  any_errors_fatal: true
  block:
    - name: Check the play
      ansible.builtin.assert:
        that: ansible_play_batch | length == 1
        fail_msg: "A rolling reboot requires a play with 'serial: 1'."
        quiet: true

    # After the reboot of the previous node, its replicas might still be catching up.
    - name: Wait until the cluster can lose the node
      ansible.builtin.command: haven status --json
      register: _haven_query
      until: _haven_query.rc == 0 and not _haven_obstacles | trim
      retries: "{{ 1 if ansible_check_mode else haven_timeout | int }}"
      delay: 1
      check_mode: false
      changed_when: false
      ignore_errors: true
      no_log: true # the next task prints the part that matters

    - name: Check that the cluster can lose the node
      ansible.builtin.assert:
        that: _haven_query is succeeded
        fail_msg: >-
          {{ inventory_hostname }} was not rebooted:
          {{ _haven_obstacles | trim if _haven_query.rc == 0 else _haven_query.stderr }} see 'haven status'.
        quiet: true

    - name: Record the state of the node
      ansible.builtin.set_fact:
        _haven_node: "{{ _haven_status.nodes | selectattr('name', 'eq', _haven_status.self) | first }}"

    - name: Wait until other nodes can take the groups
      ansible.builtin.command:
        argv: [haven, standby, "{{ _haven_node.name }}", --dry-run, --json]
      register: _haven_prediction
      until: not _haven_forbidden_stops
      retries: "{{ 1 if ansible_check_mode else haven_timeout | int }}"
      delay: 1
      check_mode: false
      changed_when: false
      ignore_errors: true
      no_log: true # the next task prints the part that matters

    - name: Check that other nodes can take the groups
      ansible.builtin.assert:
        that: not _haven_forbidden_stops and (_haven_prediction.rc == 0 or _haven_stops | length > 0)
        fail_msg: "{{ inventory_hostname }} was not rebooted: {{ _haven_prediction.stderr }}"
        quiet: true

    # 'haven standby' would remove the time limit of an existing standby.
    - name: Move the groups off the node
      ansible.builtin.command:
        argv: >-
          {{ (['haven', 'standby', _haven_node.name, '--wait'] + (['--force'] if _haven_stops else [])
              if _haven_node.state == 'online'
              else ['haven', 'wait', 'node', _haven_node.name, 'standby']) + ['--timeout', haven_timeout | int ~ 's'] }}
      changed_when: _haven_node.state == 'online'

    - name: Reboot
      ansible.builtin.reboot:
        reboot_command: "{{ haven_reboot_command }}"
        reboot_timeout: "{{ haven_reboot_timeout }}"

    - name: Wait until the node has rejoined the cluster
      ansible.builtin.command: haven wait quorum --timeout {{ haven_timeout | int }}s
      changed_when: false

    - name: Put the node back into service
      ansible.builtin.command:
        argv: [haven, online, "{{ _haven_node.name }}", --wait, --timeout, "{{ haven_timeout | int }}s"]
      when: _haven_node.state == 'online'
