name: Bug report
description: Something does not work as the documentation says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Please remove addresses that must stay secret. Report security problems in private, as SECURITY.md says.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Output of ipvsd --version
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of ipvsd doctor
      render: text
  - type: textarea
    id: explain
    attributes:
      label: Output of ipvsd explain
      render: text
  - type: textarea
    id: log
    attributes:
      label: Log
      description: The lines around the problem from `journalctl -u ipvsd`
      render: text
