- name: Set up the cluster
  any_errors_fatal: true
  block:
    - name: Render the configuration
      ansible.builtin.set_fact:
        _haven_config: "{{ lookup('ansible.builtin.template', haven_config_template, convert_data=false) }}"
      no_log: "{{ ansible_verbosity > 0 }}" # without -v, only an error in the template is printed

    - name: Check the play
      ansible.builtin.assert:
        that:
          - ansible_play_batch | length == ansible_play_hosts | length
          - _haven_hosts | map(attribute='_haven_config') | unique | length == 1
        fail_msg: The role requires a play without 'serial', and a template that gives the same text for every host.
        quiet: true
      run_once: true

    - name: Install the packages
      ansible.builtin.import_tasks: packages.yml

    - name: Inspect the nodes
      ansible.builtin.import_tasks: inspect.yml

    # In check mode, the packages might not be installed yet.
    - name: Configure the cluster
      when: _haven_hosts | rejectattr('_haven_program.stat.exists') | list | length == 0
      block:
        - name: Create a temporary file for the configuration
          ansible.builtin.tempfile:
            path: /run
            prefix: haven-ansible.
          register: _haven_staged
          check_mode: false
          changed_when: false

        - name: Write the temporary file
          ansible.builtin.copy:
            content: "{{ _haven_config }}"
            dest: "{{ _haven_staged.path }}"
            mode: "0600"
          check_mode: false
          changed_when: false
          diff: false

        - name: Prepare and start the nodes
          ansible.builtin.import_tasks: nodes.yml

        - name: Apply the configuration
          ansible.builtin.import_tasks: apply.yml
      always:
        - name: Remove the temporary file
          ansible.builtin.file:
            path: "{{ _haven_staged.path }}"
            state: absent
          when: _haven_staged.path is defined
          check_mode: false
          changed_when: false
          diff: false
