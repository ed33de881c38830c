# Scrapes three queens that use TLS and tokens. Relative paths start at this file.
global:
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: antfarm
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: antfarm-ca.pem
    authorization:
      credentials_file: antfarm-token # a token with the role `read`
    static_configs:
      - targets: ["queen-1:7101", "queen-2:7101", "queen-3:7101"]
