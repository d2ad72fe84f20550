# On a machine that is also a director, the other role decides when to upgrade.
- name: Install the package
  ansible.builtin.import_role:
    name: ipvsd_package
  when: "'ipvsd_directors' not in group_names"

- name: Accept packets for the VIPs  # noqa command-instead-of-shell
  ansible.builtin.shell:
    cmd: >-
      ipvsd realserver setup --persist --method={{ ipvsd_method | quote }} {{ '--dry-run' if ansible_check_mode else '' }}
      {% for vip in [ipvsd_vips] | flatten %} --vip={{ vip | quote }}{% endfor %}
      {% if ipvsd_retry is defined %} --retry={{ [ipvsd_retry] | flatten | join(',') | default('none', true) | quote }}{% endif %}
  when: not ansible_check_mode or ipvsd_package.installed | default('') is truthy
  check_mode: false
  register: ipvsd_setup
  changed_when: "'nothing to change' not in ipvsd_setup.stdout"

# With another default route, the server passes its health checks and serves no client.
- name: Check that answers pass through the director
  ansible.builtin.command:
    argv: [ipvsd, realserver, status, --method=nat, "--gateway={{ ipvsd_gateway }}"]
  when: ipvsd_method == 'nat' and ipvsd_gateway | default('') is truthy and not ansible_check_mode
  changed_when: false
