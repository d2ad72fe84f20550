- name: Stop on all directors if one fails
  any_errors_fatal: true
  block:
    - name: Prepare the directors
      ansible.builtin.import_tasks: prepare.yml

    - name: Change the directors
      ansible.builtin.import_tasks: change.yml
