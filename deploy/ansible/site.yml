# Sets up the whole farm, and changes it while it serves. See docs/ansible.md.
- name: Check the directors' file
  hosts: ipvsd_directors
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Prepare the directors
      ansible.builtin.import_role:
        name: ipvsd_director
        tasks_from: prepare

# A new real server needs the VIPs before a director sends it clients.
- name: Set up the real servers
  hosts: ipvsd_real_servers
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles: [ipvsd_real_server]

- name: Set up the directors
  hosts: ipvsd_directors
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Change the directors
      ansible.builtin.import_role:
        name: ipvsd_director
        tasks_from: change
