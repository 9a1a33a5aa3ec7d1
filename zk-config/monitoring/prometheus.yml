# An example configuration for Prometheus. Replace the targets with your own.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # Give each of your services a job name of its own.
  - job_name: shop
    static_configs:
      - targets: [127.0.0.1:8080, 127.0.0.1:8081]
        labels: {ensemble: main}

  # The rules expect this job name, and one target for each member. List each ensemble with its own label.
  - job_name: zookeeper
    static_configs:
      - targets: [127.0.0.1:7000, 127.0.0.1:7001, 127.0.0.1:7002]
        labels: {ensemble: main}
    # Needed only for an exporter that reports the names of the mntr command.
    metric_relabel_configs:
      - {source_labels: [__name__], target_label: __name__, regex: "zk_sum_([a-z].*)", replacement: "${1}_sum"}
      - {source_labels: [__name__], target_label: __name__, regex: "zk_cnt_([a-z].*)", replacement: "${1}_count"}
      - {source_labels: [__name__], target_label: __name__, regex: "zk_([a-z].*)", replacement: "${1}"}

  # For ZooKeeperDiskFillingUp, list the node_exporter of each member's machine, such as zk1:9100.
  - job_name: zookeeper-hosts
    static_configs:
      - targets: []
        labels: {ensemble: main}
