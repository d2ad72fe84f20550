# A URL may be a secret, such as that of the webhook, and --diff would print the old one and the new one.
- name: Look for a URL in the present file
  ansible.builtin.command: grep -qsF :// /etc/ipvsd/ipvsd.toml
  check_mode: false
  changed_when: false
  failed_when: false
  register: ipvsd_url_search

# The owner stays, because "ipvsd apply --confirm" needs a file that belongs to the director.
- name: Write the file
  ansible.builtin.template:
    src: "{{ ipvsd_config }}"
    dest: /etc/ipvsd/ipvsd.toml
    group: ipvsd
    mode: "0640"
    backup: true
  no_log: "{{ ipvsd_url_search.rc == 0 or '://' in ipvsd_text }}"
  register: ipvsd_file
