ipvsd_apt_name: "{{ '/var/cache/ipvsd.deb' if ipvsd_deb else 'ipvsd=' ~ ipvsd_version if ipvsd_version else 'ipvsd' }}"
