- name: Install ipvsd  # noqa command-instead-of-shell
  ansible.builtin.shell:
    cmd: >-
      {{ 'true' if ansible_check_mode else '' }}
      apt-get install -q --yes --no-remove --allow-downgrades -o DPkg::Lock::Timeout=300 -- {{ ipvsd_apt_name | quote }}
  environment:
    DEBIAN_FRONTEND: noninteractive
  check_mode: false  # with --check it runs "true", and so reports the change
  changed_when: true
  register: ipvsd_apt
  failed_when: ipvsd_apt.rc != 0 or 'the new version refuses' in ipvsd_apt.stdout ~ ipvsd_apt.stderr
