name: Bug report
description: A wrong verdict, a crash, or output that misleads
labels: [bug]
body:
  - type: textarea
    id: repeat
    attributes:
      label: The repeat line
      description: Groundhog prints it at the end of a failure. If there is none, paste the command that you ran.
      placeholder: groundhog replay out/crash-mid-batch-2/at-most-once.json
      render: shell
    validations:
      required: true
  - type: textarea
    id: files
    attributes:
      label: The files that it names
      description: Attach the plan, scenario, log or program, in a zip archive if necessary. Remove secrets from them and from the command.
  - type: textarea
    id: output
    attributes:
      label: What Groundhog printed
      render: text
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What you expected
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version and system
      description: The output of `groundhog --version` and `uname -srm`. The same seed may give another run in another version.
    validations:
      required: true
