ipvsd_status_command: ipvsd status --json --socket /run/ipvsd/ipvsd.sock
ipvsd_text: "{{ lookup('ansible.builtin.template', ipvsd_config) }}"
# With --check, an empty machine stays empty.
ipvsd_usable: "{{ ipvsd_package.installed is truthy or not ansible_check_mode }}"
# The director before any change; empty if none runs.
ipvsd_before: "{{ ipvsd_status.stdout | default('{}', true) | from_json }}"
# It runs an older version than the installed one if that had refused the file.
ipvsd_outdated: "{{ ipvsd_package.pending or ipvsd_before.version | default('') != ipvsd_package.installed }}"
# The key files before any change.
ipvsd_keys_read: "{{ ipvsd_key_files.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0) | list }}"
ipvsd_keys: "{{ ipvsd_keys_read | selectattr('stdout') | list }}"
ipvsd_key_owners: "{{ ipvsd_keys | map(attribute='item') | list }}"
ipvsd_keys_differ: '{{ ipvsd_keys | map(attribute="stdout") | map("regex_replace", "#.*|\s", "") | unique | list | length > 1 }}'
