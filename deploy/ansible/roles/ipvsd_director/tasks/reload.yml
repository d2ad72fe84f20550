- name: Write the file of a running director
  ansible.builtin.import_tasks: file.yml

# The hash also differs if an earlier run was interrupted here, or if the file includes others.
- name: Reload the director
  ansible.builtin.command: ipvsd apply --json
  when: ipvsd_before.config.hash != ipvsd_hash or inventory_hostname not in ipvsd_key_owners
  register: ipvsd_applied
  changed_when: ipvsd_applied.rc == 0 and (ipvsd_applied.stdout | from_json).changes is truthy
  failed_when: false

- name: Handle a refused reload
  ansible.builtin.include_tasks: refused.yml
  when: ipvsd_applied.rc | default(0) != 0
