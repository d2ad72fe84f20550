- name: Copy the repository's key
  ansible.builtin.copy:
    src: "{{ ipvsd_repository_key }}"
    dest: /etc/apt/keyrings/ipvsd.gpg
    mode: "0644"
  diff: false

- name: Add the repository to apt's sources
  ansible.builtin.copy:
    content: "deb [signed-by=/etc/apt/keyrings/ipvsd.gpg] {{ ipvsd_repository | replace(' ', '%20') }} stable main\n"
    dest: /etc/apt/sources.list.d/ipvsd.list
    mode: "0644"
  register: ipvsd_source
