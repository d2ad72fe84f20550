- name: Wait before the upgrade
  ansible.builtin.import_tasks: wait.yml

# The package hands the VIPs over if that breaks no connection, and restarts the director.
- name: Upgrade the director
  ansible.builtin.import_role:
    name: ipvsd_package
    tasks_from: install
  when: ipvsd_package.pending

- name: Finish an earlier upgrade
  ansible.builtin.systemd:
    name: ipvsd
    state: restarted
  when: not ipvsd_package.pending

- name: Wait after the upgrade
  ansible.builtin.import_tasks: wait.yml
