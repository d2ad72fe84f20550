- name: Ask for the director's role
  ansible.builtin.shell:
    cmd: "{{ ipvsd_status_command }} || true"
  check_mode: false
  changed_when: false
  register: ipvsd_status

# Ansible runs the items of an include one after the other, and each item is one director.
- name: Change the running directors, standbys first
  ansible.builtin.include_tasks: reload.yml
  loop: "{{ ansible_play_batch }}"
  when: item == inventory_hostname and ipvsd_before.active | default(none) is false

- name: Change the active directors
  ansible.builtin.include_tasks: reload.yml
  loop: "{{ ansible_play_batch }}"
  when: item == inventory_hostname and ipvsd_before.active | default(none) is true

# New directors start after the others know them, and together, because they may need a majority.
- name: Write the file of a stopped director
  ansible.builtin.import_tasks: file.yml
  when: ipvsd_before is falsy

- name: Upgrade a stopped director
  ansible.builtin.import_role:
    name: ipvsd_package
    tasks_from: install
  when: ipvsd_before is falsy and ipvsd_package.installed is truthy and ipvsd_package.pending

- name: Start the director, now and at boot
  ansible.builtin.systemd:
    name: ipvsd
    state: started
    enabled: true
  when: ipvsd_usable | bool

- name: Upgrade the standbys
  ansible.builtin.include_tasks: upgrade.yml
  loop: "{{ ansible_play_batch }}"
  when: item == inventory_hostname and ipvsd_outdated | bool and ipvsd_before.active | default(none) is false

- name: Upgrade the active directors
  ansible.builtin.include_tasks: upgrade.yml
  loop: "{{ ansible_play_batch }}"
  when: item == inventory_hostname and ipvsd_outdated | bool and ipvsd_before.active | default(none) is true

# The directors outside of --limit may not exist yet.
- name: Wait for the cluster
  ansible.builtin.import_tasks: wait.yml
  when: groups.ipvsd_directors | default([]) is subset(ansible_play_batch)
