# Updates one real server at a time while the others serve, and stops at the first failure. See docs/ansible.md.
- name: Update a real server
  hosts: ipvsd_real_servers
  serial: 1
  become: true
  gather_facts: false
  vars:
    ipvsd_own: "{{ ipvsd_hostname.stdout.split() + [ipvsd_addresses | default([])] | flatten }}"
    # This machine in all virtual services: when the director was chosen, and at its latest answer.
    ipvsd_found: "{{ ipvsd_director.status | ipvsd_entries(ipvsd_own) }}"
    ipvsd_latest: "{{ ipvsd_now.stdout | default('') | ipvsd_entries(ipvsd_own) }}"
    ipvsd_deadline: "{{ ipvsd_drain_seconds | default(300) }}"
  tasks:
    - name: Find the tasks of the update
      ansible.builtin.set_fact:
        ipvsd_update_file: "{{ lookup('ansible.builtin.first_found', [ipvsd_update_tasks]) }}"

    - name: Read the server's addresses
      ansible.builtin.command: hostname --all-ip-addresses
      check_mode: false
      changed_when: false
      register: ipvsd_hostname

    - name: Find a director
      ansible.builtin.import_tasks: tasks/choose-director.yml

    - name: Refuse an unknown server
      ansible.builtin.fail:
        msg: >-
          No virtual service on {{ ipvsd_director.name }} has a real server with an address of {{ inventory_hostname }}
          ({{ ipvsd_own | join(', ') }}). If the directors know it by another one, set ipvsd_addresses.
      when: ipvsd_found is falsy

    - name: Refuse to drain the last server
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }} was not drained or updated, because no other real server could take the clients of
          {{ ipvsd_found | selectattr('last') | map(attribute='name') | join(', ') }}. See "ipvsd status" on {{ ipvsd_director.name }}.
      when: ipvsd_found | selectattr('last') | list is truthy

    - name: Drain, update and enable
      block:
        - name: Drain the server  # noqa command-instead-of-shell
          ansible.builtin.shell:
            cmd: "{{ ipvsd_found | ipvsd_drain_commands(ipvsd_deadline) }}"
          delegate_to: "{{ ipvsd_director.name }}"
          when: ipvsd_found | ipvsd_drain_commands(ipvsd_deadline) is truthy
          changed_when: true

        - name: Wait until its connections have ended
          ansible.builtin.command: ipvsd status --json
          delegate_to: "{{ ipvsd_director.name }}"
          when: not ansible_check_mode
          register: ipvsd_now
          failed_when: ipvsd_latest is falsy or ipvsd_latest | map(attribute='state') | list is not subset(['drained', 'disabled'])
          until: ipvsd_now is not failed
          retries: "{{ ipvsd_deadline | int // 4 + 5 }}"
          delay: 4
          changed_when: false
          no_log: true  # the whole status would hide the reason

        # Ansible has no rescue for a machine that becomes unreachable, so this is said beforehand.
        - name: Announce the update
          ansible.builtin.debug:
            msg: "{{ inventory_hostname }} is out of service. If the run stops now, it stays drained."
          when: not ansible_check_mode

        - name: Update the server
          ansible.builtin.include_tasks: "{{ ipvsd_update_file }}"

        - name: Bring the server back
          ansible.builtin.import_tasks: tasks/enable.yml
          when: not ansible_check_mode

      rescue:
        - name: Stop at the first failure
          vars:
            step: "{{ ansible_failed_task.name or ansible_failed_task.action }}"
          ansible.builtin.fail:
            msg: |-
              "{{ step }}" failed, so no further server is updated.
              {% for reason in (ipvsd_latest | ipvsd_unhealthy(ipvsd_found) if step == 'Wait for health' else []) %}
              {{ reason }}
              {% endfor %}
              {% if step == 'Drain the server' %}
              {{ inventory_hostname }} was not updated; "ipvsd status" shows whether it is drained.
              {% elif not ansible_check_mode %}
              {{ inventory_hostname }} stays drained. Repair it, then run this playbook with --limit {{ inventory_hostname }}.
              {% endif %}
