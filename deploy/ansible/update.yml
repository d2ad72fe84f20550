# An example of ipvsd_update_tasks: what rolling-update.yml does on a real server while it is drained.
# It keeps ipvsd as it is: site.yml upgrades that, to ipvsd_version and on one director at a time.
- name: Upgrade all packages except ipvsd  # noqa command-instead-of-module
  ansible.builtin.shell:
    cmd: |
      set -e
      keep=$(dpkg-query --show --showformat='${db:Status-Status} ipvsd=${Version}' ipvsd | sed -n 's/^installed //p')
      apt-get update -q
      apt-get upgrade -q --yes --with-new-pkgs -o DPkg::Lock::Timeout=300 \
        -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold $keep
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: ipvsd_upgrade
  changed_when: ipvsd_upgrade.stdout is not search('^0 upgraded, 0 newly installed', multiline=true)
