# Validates the whole tree on each run, because a CRD or policy affects objects in files that did not change.
- id: stanchion-check
  name: stanchion check
  description: Validate Kubernetes manifests offline. Needs stanchion on PATH.
  entry: stanchion check
  args: [.]
  language: system
  files: \.(ya?ml|json)$
  pass_filenames: false
