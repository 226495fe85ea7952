# Reboots the nodes one at a time, and stops at the first failure.
- name: Reboot the haven cluster
  hosts: haven
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Reboot one node
      ansible.builtin.import_role:
        name: haven
        tasks_from: reboot
