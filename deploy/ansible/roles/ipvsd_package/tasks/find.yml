# Makes the package available to apt, and sets ipvsd_package.
# The roles call apt-get: the module apt needs python3-apt, so it fails with --check on an empty machine.
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ ipvsd_deb }}"
    dest: /var/cache/ipvsd.deb
    mode: "0644"
  diff: false
  when: ipvsd_deb is truthy
  register: ipvsd_copied

- name: Add the repository
  ansible.builtin.include_tasks: repository.yml
  when: ipvsd_repository is truthy and ipvsd_deb is falsy

- name: Ask apt what it would install  # noqa command-instead-of-module
  ansible.builtin.shell:
    cmd: |
      set -e
      if test -x /usr/bin/ipvsd; then ipvsd version; fi
      {% if not ansible_check_mode %}
      {{ 'test -x /usr/bin/ipvsd ||' if ipvsd_deb else '' }} apt-get update -q >&2
      {% endif %}
      {% if ansible_check_mode and (ipvsd_copied is changed or ipvsd_source | default({}) is changed) %}
      echo 'Inst ipvsd from a new source'
      {% else %}
      apt-get install --simulate --allow-downgrades -- {{ ipvsd_apt_name | quote }}
      {% endif %}
  check_mode: false
  changed_when: false
  register: ipvsd_apt

- name: Note the result
  ansible.builtin.set_fact:
    ipvsd_package:
      installed: "{{ ipvsd_apt.stdout_lines[0].split()[1] if ipvsd_apt.stdout.startswith('ipvsd ') else '' }}"  # the version, or ""
      pending: "{{ ipvsd_apt.stdout is search('^(Inst|Conf) ipvsd ', multiline=true) }}"
