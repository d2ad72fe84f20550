# Real servers that are down don't count: they must not block a change of the directors.
- name: Wait until the director is ready and all others are alive
  ansible.builtin.command: "{{ ipvsd_status_command }}"
  when: not ansible_check_mode
  register: ipvsd_now
  failed_when: ipvsd_now.stdout | default('') | ipvsd_missing is truthy
  until: ipvsd_now is not failed
  retries: "{{ ipvsd_wait_seconds | int // 2 + 1 }}"
  delay: 2
  changed_when: false
  ignore_errors: true
  no_log: true  # the whole status would hide the reason

- name: Stop at an incomplete cluster
  ansible.builtin.fail:
    msg: >-
      The cluster is not whole after {{ ipvsd_wait_seconds }} s, so no further director is changed:
      {{ ipvsd_now.stdout | default('') | ipvsd_missing | join('; ') }}
  when: ipvsd_now is failed
