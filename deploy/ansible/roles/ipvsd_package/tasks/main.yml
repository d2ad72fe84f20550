- name: Find the package
  ansible.builtin.import_tasks: find.yml

- name: Install the package
  ansible.builtin.import_tasks: install.yml
  when: ipvsd_package.pending
