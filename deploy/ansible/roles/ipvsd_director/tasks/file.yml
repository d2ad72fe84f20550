# The owner stays, because "ipvsd apply --confirm" needs a file that belongs to the director.
- name: Write the file
  ansible.builtin.template:
    src: "{{ ipvsd_config }}"
    dest: /etc/ipvsd/ipvsd.toml
    group: ipvsd
    mode: "0640"
    backup: true
  register: ipvsd_file
