# A server that lost its VIPs, as in a reboot, passes its health checks and serves no client.
- name: Check that the server accepts packets for the VIPs  # noqa command-instead-of-shell
  ansible.builtin.shell:
    cmd: >-
      ipvsd realserver status --method={{ ipvsd_method | default('dr') | quote }}
      {% for vip in [ipvsd_vips] | flatten %} --vip={{ vip | quote }}{% endfor %}
  when: ipvsd_vips | default([]) is truthy
  changed_when: false

# The update may have taken long, and another director may be active now.
- name: Find a director again
  ansible.builtin.import_tasks: choose-director.yml

- name: Wait for health
  ansible.builtin.command: ipvsd status --json
  delegate_to: "{{ ipvsd_director.name }}"
  register: ipvsd_now
  failed_when: ipvsd_latest | ipvsd_unhealthy(ipvsd_found) is truthy
  until: ipvsd_now is not failed
  retries: "{{ ipvsd_wait_seconds | default(120) | int // 2 + 1 }}"
  delay: 2
  changed_when: false
  no_log: true  # the whole status would hide the reason

- name: Enable the server  # noqa command-instead-of-shell
  ansible.builtin.shell:
    cmd: "{{ ipvsd_latest | ipvsd_enable_commands }}"
  delegate_to: "{{ ipvsd_director.name }}"
  when: ipvsd_latest | ipvsd_enable_commands is truthy
  changed_when: true

- name: Name what an operator has taken out
  ansible.builtin.debug:
    msg: >-
      Not enabled, because an operator has drained or disabled it:
      {{ ipvsd_latest | selectattr('held_by_operator') | map(attribute='name') | join(', ') }}
  when: ipvsd_latest | selectattr('held_by_operator') | list is truthy
