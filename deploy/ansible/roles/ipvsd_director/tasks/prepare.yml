# Adds what is missing, and checks the file. A running director notices nothing of this.
- name: Find the package
  ansible.builtin.import_role:
    name: ipvsd_package
    tasks_from: find

- name: Install the package for the first time
  ansible.builtin.import_role:
    name: ipvsd_package
    tasks_from: install
  when: ipvsd_package.installed is falsy

# The key exists only on the directors. Those outside of --limit are asked, too.
- name: Read the directors' keys
  ansible.builtin.shell:
    cmd: test ! -e /etc/ipvsd/cluster.key || cat /etc/ipvsd/cluster.key
  delegate_to: "{{ item }}"
  loop: "{{ groups.ipvsd_directors | default([]) | union(ansible_play_hosts_all) }}"
  run_once: true
  ignore_unreachable: true
  no_log: true
  check_mode: false
  changed_when: false
  failed_when: false
  register: ipvsd_key_files

- name: Give all directors the same key
  ansible.builtin.include_tasks: key.yml
  when: inventory_hostname not in ipvsd_key_owners or ipvsd_keys_differ | bool

- name: Fill in the template
  ansible.builtin.set_fact:
    ipvsd_hash: "{{ ipvsd_text | hash('sha256') }}"

# The copy is in /etc/ipvsd because paths in the file are relative to it. "validate" of the module template
# would check it in the login user's directory, and ipvsd would then use that user's rights.
- name: Check the file
  ansible.builtin.shell:
    cmd: |
      set -e
      trap 'rm -f /etc/ipvsd/ipvsd.toml.new' EXIT
      install -m 600 /dev/null /etc/ipvsd/ipvsd.toml.new
      cat >/etc/ipvsd/ipvsd.toml.new
      test -e /etc/ipvsd/cluster.key || set -- --other-machine  # only with --check
      ipvsd config check -c /etc/ipvsd/ipvsd.toml.new "$@" 2>&1
    stdin: "{{ ipvsd_text }}"
  when: ipvsd_usable | bool
  no_log: true  # the file may have a webhook's URL
  check_mode: false
  changed_when: false
  failed_when: false
  register: ipvsd_checked

- name: Refuse a broken file
  ansible.builtin.fail:
    msg: |-
      ipvsd refuses the file from {{ ipvsd_config }}, so nothing was replaced:
      {{ ipvsd_checked.stdout | default(ipvsd_checked.msg) }}{{ ipvsd_checked.stderr | default('') }}
  when: ipvsd_checked is not skipped and ipvsd_checked.rc | default(1) != 0
