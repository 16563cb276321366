# Scrapes every pod of ../kubernetes.yaml, including those that are not ready. Merge this into your
# Prometheus configuration. The alert rules expect the job name `lseq`.
rule_files: [alerts.yml]

scrape_configs:
  - job_name: lseq
    scrape_interval: 15s
    # With --tls-cert, add `scheme: https` and a `tls_config`.
    # Without --public-metrics, add `authorization: {credentials_file: FILE}`.
    # Outside Kubernetes, replace the rest with `static_configs: [{targets: ["HOST:7080"]}]`.
    kubernetes_sd_configs:
      - role: pod
        selectors: [{role: pod, label: app=lseq}]
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
