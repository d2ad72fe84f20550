# An example of ipvsd_update_tasks: what rolling-update.yml does on a real server while it is drained.
- name: Upgrade all packages
  ansible.builtin.apt:
    update_cache: true
    upgrade: safe
