resources:
- web.yaml
- network.yaml
- database.yaml
- jobs.yaml
