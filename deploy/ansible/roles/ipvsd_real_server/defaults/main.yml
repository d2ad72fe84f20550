# See docs/ansible.md.
ipvsd_vips: []
ipvsd_method: dr
