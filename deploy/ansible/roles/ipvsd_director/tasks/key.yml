- name: Refuse different keys
  ansible.builtin.fail:
    msg: >-
      /etc/ipvsd/cluster.key is not the same on {{ ipvsd_key_owners | join(', ') }}.
      Finish "ipvsd cluster rotate" if it was interrupted, or else remove the file where it is wrong.
  when: ipvsd_keys_differ | bool

- name: Refuse to make a second key
  vars:
    unread: "{{ ipvsd_key_files.results | map(attribute='item') | difference(ipvsd_keys_read | map(attribute='item')) }}"
  ansible.builtin.fail:
    msg: >-
      Can't read /etc/ipvsd/cluster.key on {{ unread | join(', ') }}, and no other director has a key.
      If the cluster is new, run "ipvsd cluster keygen -o /etc/ipvsd/cluster.key" on one director.
  when: ipvsd_keys is falsy and unread is truthy

- name: Make a key
  ansible.builtin.command: ipvsd cluster keygen
  when: ipvsd_keys is falsy
  run_once: true
  no_log: true
  changed_when: false
  register: ipvsd_new_key

- name: Write the key
  ansible.builtin.copy:
    content: "{{ ipvsd_keys[0].stdout if ipvsd_keys else ipvsd_new_key.stdout | default('') }}\n"
    dest: /etc/ipvsd/cluster.key
    owner: ipvsd
    group: ipvsd
    mode: "0600"
  no_log: true
  diff: false
