# Prometheus configuration for one fleet. Any node reports metrics for all nodes; scrape a second one for redundancy.
# Both report the same counters, so the rules and the dashboard take the maximum, never the sum.
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files:
  - katydid.rules.yml

scrape_configs:
  - job_name: katydid
    authorization:
      credentials_file: katydid.token # printed by `katydid web --token`
    static_configs:
      - targets: ["127.0.0.1:5280"] # an IP address, or a host name given to the agent with --http-name

  # Each node has its own token, so a second node needs its own scrape job. The `job` label assigns it to the same fleet.
  # - job_name: katydid-second
  #   authorization:
  #     credentials_file: katydid-second.token
  #   static_configs:
  #     - targets: ["192.0.2.2:5280"]
  #       labels: {job: katydid}
