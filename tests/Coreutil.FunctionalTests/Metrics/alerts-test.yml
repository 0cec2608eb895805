# Input for "promtool test rules". Two machines, a and b, report one cluster. Each check lists all alerts that fire at its time.
rule_files:
  - ../../../packaging/prometheus/alerts.yml
evaluation_interval: 1m

tests:
  - name: a silent machine fires, and a silent target of another program does not
    interval: 1m
    input_series:
      - { series: 'up{job="c",instance="a"}', values: 1 0x10 }
      - { series: 'up{job="c",instance="b"}', values: 1x10 }
      - { series: 'up{job="other",instance="x"}', values: 0x10 }
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="registry"}', values: 1 stale }
    promql_expr_test:
      - { expr: &firing 'sum without (alertstate, severity) (ALERTS{alertstate="firing"})', eval_time: 3m }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="FleetdDown",job="c",instance="a"}', value: 1 }

  - name: a cluster that is wholly down fires, also after a day, until a machine answers
    interval: 5m
    input_series:
      - { series: 'up{job="c",instance="a"}', values: 1 0x300 1x3 }
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="registry"}', values: 1 stale }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 25h
        exp_samples:
          - { labels: 'ALERTS{alertname="FleetClusterDown",alertstate="firing",job="c",severity="critical"}', value: 1 }
          - { labels: 'ALERTS{alertname="FleetdDown",alertstate="firing",job="c",instance="a",severity="warning"}', value: 1 }
      - { expr: *firing, eval_time: 25h15m }

  - name: unknown members fire when the last machine cannot read them
    interval: 1m
    input_series:
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="members"}', values: 0x15 }
      - { series: 'fleet_metrics_source_up{job="c",instance="b",source="members"}', values: 1x6 0x9 }
    promql_expr_test:
      - { expr: *firing, eval_time: 6m }
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - { labels: '{alertname="EtcdMembersUnknown",job="c"}', value: 1 }

  - name: a full etcd 3 fires only its alarm
    interval: 1m
    input_series:
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="registry"}', values: 0x5 }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="a",member="1",address="h1",alarm="store_full"}', values: 1x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="EtcdHasAlarm",job="c",alarm="store_full"}', value: 1 }

  - name: restarts fire only if fleetd counts them
    interval: 1m
    input_series:
      - { series: 'fleet_unit_restarts_total{job="c",instance="a",unit="u",machine="m1"}', values: 0+2x5 }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitRestartsOften",subject="u"}', values: _x5 1 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="FleetUnitRestartsOften",job="c",unit="u"}', value: 1 }

  - name: a daemon that has ended fires, and a confd that never ran does not
    interval: 1m
    input_series:
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="etcd"}', values: 0x10 }
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="confd"}', values: 1 0x10 }
      - { series: 'fleet_metrics_source_up{job="c",instance="b",source="confd"}', values: 0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="DaemonDown",job="c",instance="a",source="etcd"}', value: 1 }
          - { labels: '{alertname="DaemonDown",job="c",instance="a",source="confd"}', value: 1 }

  - name: the registry fires when the last machine loses it
    interval: 1m
    input_series:
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="registry"}', values: 0x10 }
      - { series: 'fleet_metrics_source_up{job="c",instance="b",source="registry"}', values: 1x5 0x5 }
    promql_expr_test:
      - { expr: *firing, eval_time: 5m }
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="FleetRegistryUnreachable",job="c"}', value: 1 }

  - name: a machine fires once although the reports of its state differ, and a drained one does not
    interval: 1m
    input_series:
      - { series: 'fleet_machine_state{job="c",instance="a",machine="m3",name="n3",address="h3",state="lost"}', values: 1x10 }
      - { series: 'fleet_machine_state{job="c",instance="b",machine="m3",name="n3",address="h3",state="away"}', values: 1x10 }
      - { series: 'fleet_machine_state{job="c",instance="a",machine="m2",name="n2",address="h2",state="drained"}', values: 1x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="FleetMachineLost",job="c",machine="m3",name="n3",address="h3"}', value: 1 }

  - name: a failed unit fires once in each cluster, until it runs
    interval: 1m
    input_series:
      - { series: 'fleet_unit_state{job="c",instance="a",rack="1",unit="u",state="failed"}', values: 1x5 stale }
      - { series: 'fleet_unit_state{job="c",instance="b",rack="2",unit="u",state="failed"}', values: 1x5 stale }
      - { series: 'fleet_unit_state{job="d",instance="x",unit="u",state="failed"}', values: 1x5 stale }
      - { series: 'fleet_unit_state{job="c",instance="a",unit="v",state="running"}', values: 1x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="FleetUnitFailed",job="c",unit="u"}', value: 1 }
          - { labels: '{alertname="FleetUnitFailed",job="d",unit="u"}', value: 1 }
      - { expr: *firing, eval_time: 7m }

  - name: a timer that fails every minute fires, until a run succeeds
    interval: 30s
    input_series:
      - { series: 'fleet_unit_state{job="c",instance="a",unit="u",state="starting"}', values: 1 stale 1 stale 1 stale 1 stale }
      - { series: 'fleet_unit_state{job="c",instance="a",unit="u",state="failed"}', values: _ 1 stale 1 stale 1 stale }
      - { series: 'fleet_unit_wanted{job="c",instance="a",unit="u"}', values: 0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="FleetUnitFailed",job="c",unit="u"}', value: 1 }
      - { expr: *firing, eval_time: 4m }

  - name: a wanted unit fires across its states, and the long run of a timer's service does not
    interval: 1m
    input_series:
      - { series: 'fleet_unit_state{job="c",instance="a",unit="u",state="pending"}', values: 1x5 stale }
      - { series: 'fleet_unit_state{job="c",instance="a",unit="u",state="unready"}', values: _x6 1x10 }
      - { series: 'fleet_unit_state{job="c",instance="b",unit="u",state="unready"}', values: _x6 1x10 }
      - { series: 'fleet_unit_wanted{job="c",instance="a",unit="u"}', values: 1x15 }
      - { series: 'fleet_unit_state{job="c",instance="a",unit="nightly",state="starting"}', values: 1x15 }
      - { series: 'fleet_unit_wanted{job="c",instance="a",unit="nightly"}', values: 0x15 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="FleetUnitNotRunning",job="c",unit="u"}', value: 1 }

  - name: only a halted deployment that nobody has mended fires
    interval: 1m
    input_series:
      - { series: 'fleet_deployment_state{job="c",instance="a",state="halted"}', values: 1 1 }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetDeploymentHalted",subject="2"}', values: _ 1 }
      - { series: 'fleet_alert{job="c",instance="b",name="FleetDeploymentHalted",subject="2"}', values: _ 1 }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="FleetDeploymentHalted",job="c"}', value: 1 }

  # The clock begins at 0, so an old backup has a negative time.
  - name: one machine with a new backup is enough
    interval: 30m
    input_series:
      - { series: 'fleet_backup_last_success_timestamp_seconds{job="c",instance="a"}', values: -90000x50 }
      - { series: 'fleet_backup_last_success_timestamp_seconds{job="c",instance="b"}', values: -90000x50 }
      - { series: 'fleet_backup_last_success_timestamp_seconds{job="d",instance="x"}', values: -90000x50 }
      - { series: 'fleet_backup_last_success_timestamp_seconds{job="d",instance="y"}', values: -90000x20 36000x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 23h }
      - expr: *firing
        eval_time: 24h1m
        exp_samples:
          - { labels: '{alertname="BackupIsOld",job="c"}', value: 1 }

  - name: a full disk fires once, whether its machine is scraped or not
    interval: 1m
    input_series:
      - { series: 'etcd_server_disk_full{job="c",instance="a"}', values: 0x10 }
      - { series: 'etcd_server_disk_full{job="c",instance="b"}', values: 1x5 stale }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="a",member="2",address="h2",alarm="disk_full"}', values: 1x10 }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="b",member="2",address="h2",alarm="disk_full"}', values: 1x10 }
      - { series: 'fleet_etcd_member_healthy{job="c",instance="a",member="2",address="h2"}', values: 0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="EtcdDiskIsFull",job="c",instance="b"}', value: 1 }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EtcdDiskIsFull",job="c",address="h2"}', value: 1 }

  - name: a member fires only if no machine finds it healthy
    interval: 1m
    input_series:
      - { series: 'fleet_etcd_member_healthy{job="c",instance="a",member="1",address="h1"}', values: 1x5 }
      - { series: 'fleet_etcd_member_healthy{job="c",instance="b",member="1",address="h1"}', values: 0x5 }
      - { series: 'fleet_etcd_member_healthy{job="c",instance="a",member="2",address="h2"}', values: 0x5 }
      - { series: 'fleet_etcd_member_healthy{job="c",instance="b",member="2",address="h2"}', values: 0x5 }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="a",member="2",address="h2",alarm="disk_full"}', values: 0x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="EtcdMemberUnhealthy",job="c",member="2",address="h2"}', value: 1 }

  - name: the loss of the quorum fires once, and not for each member
    interval: 1m
    input_series:
      - { series: 'fleet_metrics_source_up{job="c",instance="a",source="registry"}', values: 0x5 }
      - { series: 'fleet_etcd_member_healthy{job="c",instance="a",member="1",address="h1"}', values: 0x5 }
      - { series: 'fleet_etcd_member_healthy{job="c",instance="a",member="2",address="h2"}', values: 0x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="FleetRegistryUnreachable",job="c"}', value: 1 }

  - name: an alarm of all members fires once
    interval: 1m
    input_series:
      - { series: 'fleet_etcd_member_alarm{job="c",instance="a",member="1",address="h1",alarm="store_full"}', values: 0 1 }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="b",member="2",address="h2",alarm="store_full"}', values: 0 1 }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="a",member="1",address="h1",alarm="data_differs"}', values: 0 0 }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="EtcdHasAlarm",job="c",alarm="store_full"}', value: 1 }

  - name: a member that has diverged fires at once, and only as such
    interval: 1m
    input_series:
      - { series: 'fleet_etcd_member_healthy{job="c",instance="a",member="2",address="h2"}', values: 0x5 }
      - { series: 'fleet_etcd_member_alarm{job="c",instance="a",member="2",address="h2",alarm="diverged"}', values: 1x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="EtcdMemberDiverged",job="c",address="h2"}', value: 1 }

  - name: a file of confd fires once for all machines
    interval: 1m
    input_series:
      - { series: 'confd_resource_failing{job="c",instance="a",dest="/f"}', values: 1x10 }
      - { series: 'confd_resource_failing{job="c",instance="b",dest="/f"}', values: 0x10 }
      - { series: 'confd_reload_failing{job="c",instance="b",dest="/f"}', values: 1x10 }
      - { series: 'confd_resource_failing{job="c",instance="a",dest="/g"}', values: 0x10 }
    alert_rule_test:
      - alertname: ConfdFails
        eval_time: 6m
        exp_alerts:
          - exp_labels: { job: c, dest: /f, severity: warning }
            exp_annotations:
              summary: "confd cannot update or reload /f on 2 of the machines. See 'journalctl -u confd'."

  - name: a certificate fires with the error of its CA, and before its end
    interval: 1m
    input_series:
      - { series: 'fleet_certificate_error{job="c",instance="a",host="h",error="no A record"}', values: 1x40 }
      - { series: 'fleet_certificate_expiry_timestamp_seconds{job="c",instance="a",host="h"}', values: 605400x40 }
      - { series: 'fleet_certificate_expiry_timestamp_seconds{job="c",instance="a",host="short-lived"}', values: 518400x40 }
      - { series: 'fleet_alert{job="c",instance="a",name="CertificateExpires",subject="h"}', values: _x10 1x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="CertificateExpires",job="c",host="h"}', value: 1 }
    alert_rule_test:
      - alertname: CertificateFails
        eval_time: 31m
        exp_alerts:
          - exp_labels: { job: c, host: h, severity: warning }
            exp_annotations:
              summary: "h gets no new certificate. See 'fleetctl status'."
              description: no A record

  - name: each alert that fleetd decides fires once, and one with a rule of its own does not fire twice
    interval: 1m
    input_series:
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitFailed",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="b",name="RouteIsDown",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="RouteIsDown",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="RouteFails",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="IngressIsDown",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="InstanceUnreachable",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="CertificateMissing",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="ConnectIsBlocked",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="ServiceUnreachable",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetPrimaryChanged",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetMachineStalled",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="LinkIsDown",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="ClockIsWrong",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="PortsAreOpen",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="NetworkIsPublic",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="EtcdMemberRefilled",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="DaemonRestarted",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitUnhealthy",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetNoPrimary",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitHasWarning",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitHasOnlyCopy",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetTimerOverdue",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="OutOfMemory",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="DiskAlmostFull",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetBackupFailed",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetBackupOverdue",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetBackupCheckFailed",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitWaitsForData",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetUnitAwayFromData",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="FleetOperationHalted",subject="s"}', values: 1 stale }
      - { series: 'fleet_alert{job="c",instance="a",name="AlertsNotDelivered",subject="s"}', values: 1 stale }
    promql_expr_test:
      - expr: *firing
        eval_time: 0m
        exp_samples:
          - { labels: '{alertname="RouteIsDown",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="RouteFails",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="IngressIsDown",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="InstanceUnreachable",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="CertificateMissing",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="ConnectIsBlocked",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="ServiceUnreachable",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetPrimaryChanged",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetMachineStalled",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="LinkIsDown",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="ClockIsWrong",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="PortsAreOpen",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="NetworkIsPublic",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="EtcdMemberRefilled",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="DaemonRestarted",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetUnitUnhealthy",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetNoPrimary",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetUnitHasWarning",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetUnitHasOnlyCopy",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetTimerOverdue",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="OutOfMemory",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="DiskAlmostFull",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetBackupFailed",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetBackupOverdue",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetBackupCheckFailed",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetUnitWaitsForData",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetUnitAwayFromData",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="FleetOperationHalted",job="c",subject="s"}', value: 1 }
          - { labels: '{alertname="AlertsNotDelivered",job="c",subject="s"}', value: 1 }
      - { expr: *firing, eval_time: 2m }
