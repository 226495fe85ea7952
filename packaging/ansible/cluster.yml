# Installs a cluster, or brings an existing cluster up to date with the template.
- name: Set up the haven cluster
  hosts: haven
  become: true
  gather_facts: false
  roles:
    - haven
