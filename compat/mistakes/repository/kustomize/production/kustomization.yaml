resources:
- ../base
nameSuffix: -production
replicas:
- name: database
  count: 3
patches:
- path: web.yaml
- path: storage.yaml
- target:
    kind: CronJob
  patch: |
    - op: add
      path: /spec/timeZone
      value: Europe/Berlin
    - op: add
      path: /spec/startingDeadlineSeconds
      value: 600
