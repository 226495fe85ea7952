# docs/ansible.md describes these variables.
haven_config_template: haven.conf.j2
haven_debs: []
haven_packages: [haven]
haven_package_state: present
haven_apply_force: false
haven_timeout: 120

haven_reboot_command: systemctl reboot
haven_reboot_timeout: 900
haven_reboot_ignore_groups: []
haven_reboot_ignore_problems: []
