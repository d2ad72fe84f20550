- name: Ask the directors
  ansible.builtin.command: ipvsd status --json
  delegate_to: "{{ item }}"
  loop: "{{ groups.ipvsd_directors }}"
  ignore_unreachable: true
  check_mode: false
  changed_when: false
  failed_when: false
  no_log: true  # one unreachable director would print the whole status of the others
  register: ipvsd_answers

- name: Choose a director
  ansible.builtin.set_fact:
    ipvsd_director: "{{ ipvsd_answers.results | ipvsd_choose_director }}"

- name: Stop without a director
  ansible.builtin.fail:
    msg: "No director can be used: {{ ipvsd_director.problems | join('; ') }}"
  when: ipvsd_director.problems is defined
