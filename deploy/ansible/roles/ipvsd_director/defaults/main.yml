# See docs/ansible.md.
ipvsd_config: ipvsd.toml.j2
ipvsd_wait_seconds: 120
