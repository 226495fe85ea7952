# Internal definitions. Ansible evaluates each one when it is used, from the results that the tasks have registered.
_haven_deb_directory: /var/cache/haven-ansible
_haven_hosts: "{{ ansible_play_hosts | map('extract', hostvars) | list }}"
_haven_running: "{{ _haven_hosts | selectattr('_haven_service.rc', 'eq', 0) | map(attribute='inventory_hostname') | list }}"
_haven_with_key: "{{ _haven_hosts | selectattr('_haven_key.stat.exists') | list }}"
_haven_is_new: "{{ not _haven_running and not _haven_hosts | selectattr('_haven_state.matched') | list }}"
# The host that runs the commands that affect the whole cluster.
_haven_coordinator: "{{ (_haven_running + ansible_play_hosts) | first }}"

_haven_status: "{{ _haven_query.stdout | from_json }}"
_haven_problems: "{{ _haven_status.problems + _haven_status.unconfirmed }}"

# The reasons why the services are not up yet.
_haven_outages: >-
  {% for group in _haven_status.groups if group.state in ['starting', 'stopping'] -%}
  group {{ group.name }} is {{ group.state }};
  {% endfor -%}
  {% for problem in _haven_problems if problem.severity == 'service-down' -%}
  {{ problem.object }}: {{ problem.cause }} ({{ problem.code }});
  {% endfor %}

# The reasons why the cluster cannot lose this node. The problem no-failover is left out because it also appears for the groups
# of other nodes while this node is in standby. `haven standby --dry-run` tests the groups of this node.
_haven_obstacles: >-
  {% if not _haven_status.quorum.held -%}
  this node has no quorum;
  {% endif -%}
  {% for node in _haven_status.nodes if node.state not in ['online', 'standby'] -%}
  node {{ node.name }} is {{ node.state }};
  {% endfor -%}
  {% for problem in _haven_problems
     if (problem.severity != 'warning' or problem.code in ['maintenance', 'config-differs', 'report-missing'])
     and problem.code not in ['no-failover'] + haven_reboot_ignore_problems -%}
  {{ problem.object }}: {{ problem.cause }} ({{ problem.code }});
  {% endfor -%}
  {% for group in _haven_status.groups
     if group.name not in haven_reboot_ignore_groups and group.state in ['starting', 'stopping'] -%}
  group {{ group.name }} is {{ group.state }};
  {% endfor %}

# The groups that the standby of this node would stop, and those of them that must not stop.
_haven_stops: "{{ (_haven_prediction.stdout | default('{}', true) | from_json).stops | default([]) }}"
_haven_forbidden_stops: "{{ _haven_stops | difference(haven_reboot_ignore_groups) }}"
