# The farm of docs/tutorial.md. Replace the addresses with yours; docs/ansible.md has all variables.
all:
  vars:
    ansible_user: root
    ipvsd_deb: ipvsd.deb
    ipvsd_config: ipvsd.toml.j2
    ipvsd_vips: [192.168.0.105]
    ipvsd_update_tasks: update.yml
  children:
    ipvsd_directors:
      hosts:
        lb1: {ansible_host: 192.168.0.103}
        lb2: {ansible_host: 192.168.0.104}
    ipvsd_real_servers:
      hosts:
        web1: {ansible_host: 192.168.0.101}
        web2: {ansible_host: 192.168.0.102}
