# Prometheus for one fleet. Any node answers for all; a second one is scraped so that there is an answer when the
# first is away. Both tell the same counters: the rules and the dashboard take the larger and never add the two.
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files:
  - katydid.rules.yml

scrape_configs:
  - job_name: katydid
    authorization:
      credentials_file: katydid.token # `katydid web --token` prints it
    static_configs:
      - targets: ["127.0.0.1:5280"] # an address, or a name that the agent has as --http-name

  # Each node has a token of its own, so the second is a scrape of its own. Its label `job` says that it is the same fleet.
  # - job_name: katydid-second
  #   authorization:
  #     credentials_file: katydid-second.token
  #   static_configs:
  #     - targets: ["192.0.2.2:5280"]
  #       labels: {job: katydid}
