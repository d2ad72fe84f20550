# See docs/ansible.md.
ipvsd_deb: ""
ipvsd_repository: ""
ipvsd_repository_key: ipvsd.gpg
ipvsd_version: ""
