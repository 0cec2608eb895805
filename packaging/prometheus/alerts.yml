# Alert rules for the addresses of "coreutil setup --metrics", which docs/reference/metrics.md describes.
# Give each cluster a job of its own.
# Every machine reports the whole cluster, so the rules aggregate by job, and one fault fires one alert.
groups:
  - name: coreutil
    rules:
      # The jobs of coreutil, whatever their names are. The rule reads its own result, so a job counts for as long as it has targets.
      - record: job:coreutil:info
        expr: |
          group by (job) (up) and on (job) (
            max_over_time(fleet_metrics_source_up{source="registry"}[1d]) or max_over_time(job:coreutil:info[1d])
          )

      # All other rules have no data then.
      - alert: FleetClusterDown
        expr: max by (job) (up) == 0 and on (job) job:coreutil:info
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "No machine of {{ $labels.job }} answers. Check the network, and see 'journalctl -u fleet' on the machines."

      - alert: FleetdDown
        expr: up == 0 and on (job) job:coreutil:info
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer. See 'journalctl -u fleet' there."

      # A machine without templates runs no confd, so confd counts only where it has run.
      - alert: DaemonDown
        expr: |
          fleet_metrics_source_up{source="etcd"} == 0
          or (fleet_metrics_source_up{source="confd"} == 0 and max_over_time(fleet_metrics_source_up[1d]) == 1)
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.source }} on {{ $labels.instance }} gives no metrics. See 'journalctl -u {{ $labels.source }}' there."

      # Running units continue, but nothing is placed, and the rules for units and machines have no data.
      # A full etcd 3 has the same effect, which EtcdHasAlarm reports with its cause.
      - alert: FleetRegistryUnreachable
        expr: |
          max by (job) (fleet_metrics_source_up{source="registry"}) == 0
          unless on (job) fleet_etcd_member_alarm{alarm="store_full"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No machine can use the registry, so etcd may lack its quorum. See 'etcdctl cluster-health'."

      - alert: FleetMachineLost
        expr: max by (job, machine, name, address) (fleet_machine_state{state=~"lost|away"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The machine {{ $labels.name }} at {{ $labels.address }} is missing from the cluster. See 'fleetctl status'."

      # This includes a job and the service of a timer whose last run has failed. The second part bridges the timer's next run, which
      # would otherwise begin the minute anew each time.
      - alert: FleetUnitFailed
        expr: |
          max by (job, unit) (fleet_unit_state{state="failed"})
          or (
            max by (job, unit) (max_over_time(fleet_unit_state{state="failed"}[2m]))
            and max by (job, unit) (fleet_unit_state{state=~"starting|running"})
            and max by (job, unit) (fleet_unit_wanted) == 0
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.unit }} has failed. See 'fleetctl journal {{ $labels.unit }}'."

      - alert: FleetUnitNotRunning
        expr: |
          max by (job, unit) (fleet_unit_state{state=~"pending|starting|restarting|unready|inactive|lost|unknown"})
          and max by (job, unit) (fleet_unit_wanted) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.unit }} should run, but does not or is not healthy. See 'fleetctl status'."

      # Only fleetd knows which restarts have followed a failure.
      - alert: FleetUnitRestartsOften
        expr: max by (job, unit) (label_replace(fleet_alert{name="FleetUnitRestartsOften"}, "unit", "$1", "subject", "(.*)"))
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.unit }} keeps restarting. See 'fleetctl journal {{ $labels.unit }}'."

      # A failed deployment that has restored the old version needs nobody. Only fleetd knows when a halted one is mended.
      - alert: FleetDeploymentHalted
        expr: max by (job) (fleet_alert{name="FleetDeploymentHalted"})
        labels:
          severity: critical
        annotations:
          summary: "A deployment has failed, and so has the return to the old version. See 'fleetctl history'."

      # A cluster without any backup fires after one day, and a missed daily backup when the last one is two days old.
      - alert: BackupIsOld
        expr: time() - max by (job) (max_over_time(fleet_backup_last_success_timestamp_seconds[1h])) > 24 * 3600
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "No machine has made a backup for more than a day. Run 'coreutil setup backup'."

      # The member's own gauge needs no quorum. The report of the others covers a member that nobody scrapes.
      - alert: EtcdDiskIsFull
        expr: |
          etcd_server_disk_full == 1
          or (max by (job, address) (fleet_etcd_member_alarm{alarm="disk_full"}) == 1 unless on (job) etcd_server_disk_full == 1)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of etcd on {{ or $labels.instance $labels.address }} is full. Make room, and the member continues."

      # A machine that is cut off takes all members for unhealthy, so every machine must agree.
      - alert: EtcdMemberDiverged
        expr: max by (job, address) (fleet_etcd_member_alarm{alarm="diverged"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "The member of etcd on {{ $labels.address }} has writes that the leader lacks. See 'fleetctl status'."

      # Without a quorum all members are unhealthy, which FleetRegistryUnreachable reports once.
      - alert: EtcdMemberUnhealthy
        expr: |
          max by (job, member, address) (fleet_etcd_member_healthy) == 0
          unless on (job, member) fleet_etcd_member_alarm == 1
          unless on (job) max by (job) (fleet_metrics_source_up{source="registry"}) == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "The etcd member on {{ $labels.address }} is not healthy. See 'etcdctl cluster-health'."

      # EtcdMemberUnhealthy and EtcdHasAlarm have no data then.
      - alert: EtcdMembersUnknown
        expr: |
          max by (job) (fleet_metrics_source_up{source="members"}) == 0
          unless on (job) max by (job) (fleet_metrics_source_up{source="registry"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "No machine can read the health of etcd's members, so their alarms go unnoticed. See 'etcdctl cluster-health'."

      # All members raise these alarms together.
      - alert: EtcdHasAlarm
        expr: max by (job, alarm) (fleet_etcd_member_alarm{alarm=~"store_full|data_differs"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "etcd has the alarm {{ $labels.alarm }}. See 'etcdctl cluster-health'."

      # One bad key breaks the same file on all machines.
      - alert: ConfdFails
        expr: count by (job, dest) (confd_resource_failing == 1 or confd_reload_failing == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "confd cannot update or reload {{ $labels.dest }} on {{ $value }} of the machines. See 'journalctl -u confd'."

      # The error is left out of the labels, because each attempt may word it anew.
      - alert: CertificateFails
        expr: max by (job, host) (fleet_certificate_error) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.host }} gets no new certificate. See 'fleetctl status'."
          description: '{{ with printf "fleet_certificate_error{host=%q}" $labels.host | query }}{{ . | first | label "error" }}{{ end }}'

      # fleetd knows the lifetime, so a new certificate for six days does not fire.
      - alert: CertificateExpires
        expr: |
          (max by (job, host) (fleet_certificate_expiry_timestamp_seconds) > 0) - time() < 7 * 86400
          and on (job, host) label_replace(fleet_alert{name="CertificateExpires"}, "host", "$1", "subject", "(.*)")
        labels:
          severity: critical
        annotations:
          summary: "The certificate of {{ $labels.host }} has {{ humanizeDuration $value }} left. See 'fleetctl status'."

      # fleetd decides the remaining alerts with their delays, because only it knows a planned stop from an outage.
      - alert: RouteIsDown
        expr: max by (job, subject) (fleet_alert{name="RouteIsDown"})
        labels:
          severity: critical
        annotations:
          summary: "The route {{ $labels.subject }} reaches no healthy instance. See 'fleetctl alerts'."

      - alert: RouteFails
        expr: max by (job, subject) (fleet_alert{name="RouteFails"})
        labels:
          severity: critical
        annotations:
          summary: "The route {{ $labels.subject }} fails its visitors. See 'fleetctl alerts'."

      - alert: IngressIsDown
        expr: max by (job, subject) (fleet_alert{name="IngressIsDown"})
        labels:
          severity: critical
        annotations:
          summary: "The ingress of the machine {{ $labels.subject }} does not serve. See 'fleetctl alerts'."

      - alert: InstanceUnreachable
        expr: max by (job, subject) (fleet_alert{name="InstanceUnreachable"})
        labels:
          severity: warning
        annotations:
          summary: "An ingress cannot reach {{ $labels.subject }}. See 'fleetctl alerts'."

      - alert: CertificateMissing
        expr: max by (job, subject) (fleet_alert{name="CertificateMissing"})
        labels:
          severity: critical
        annotations:
          summary: "Nothing provides a certificate for {{ $labels.subject }}. See 'fleetctl alerts'."

      - alert: ConnectIsBlocked
        expr: max by (job, subject) (fleet_alert{name="ConnectIsBlocked"})
        labels:
          severity: critical
        annotations:
          summary: "The firewall of the machine {{ $labels.subject }} keeps a container from its Connect=. See 'fleetctl alerts'."

      - alert: ServiceUnreachable
        expr: max by (job, subject) (fleet_alert{name="ServiceUnreachable"})
        labels:
          severity: critical
        annotations:
          summary: "Connect= cannot reach an instance: {{ $labels.subject }}. See 'fleetctl alerts'."

      - alert: FleetPrimaryChanged
        expr: max by (job, subject) (fleet_alert{name="FleetPrimaryChanged"})
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subject }} has a new primary that nobody has asked for. See 'fleetctl alerts'."

      - alert: FleetMachineStalled
        expr: max by (job, subject) (fleet_alert{name="FleetMachineStalled"})
        labels:
          severity: critical
        annotations:
          summary: "A part of the machine {{ $labels.subject }} hangs. See 'fleetctl alerts'."

      - alert: LinkIsDown
        expr: max by (job, subject) (fleet_alert{name="LinkIsDown"})
        labels:
          severity: warning
        annotations:
          summary: "The network interface {{ $labels.subject }} has lost its link. See 'fleetctl alerts'."

      - alert: ClockIsWrong
        expr: max by (job, subject) (fleet_alert{name="ClockIsWrong"})
        labels:
          severity: warning
        annotations:
          summary: "The clock of the machine {{ $labels.subject }} differs from the others. See 'fleetctl alerts'."

      - alert: PortsAreOpen
        expr: max by (job, subject) (fleet_alert{name="PortsAreOpen"})
        labels:
          severity: warning
        annotations:
          summary: "Each Port= is open to the network, and nobody has chosen that. See 'fleetctl alerts'."

      - alert: NetworkIsPublic
        expr: max by (job, subject) (fleet_alert{name="NetworkIsPublic"})
        labels:
          severity: warning
        annotations:
          summary: "Visitors' requests cross a public network between the machines in plain text. See 'fleetctl alerts'."

      - alert: EtcdMemberRefilled
        expr: max by (job, subject) (fleet_alert{name="EtcdMemberRefilled"})
        labels:
          severity: warning
        annotations:
          summary: "etcd on the machine {{ $labels.subject }} had damaged data, and refills itself. See 'fleetctl alerts'."

      - alert: DaemonRestarted
        expr: max by (job, subject) (fleet_alert{name="DaemonRestarted"})
        labels:
          severity: warning
        annotations:
          summary: "The watchdog has restarted {{ $labels.subject }}. See 'fleetctl alerts'."

      - alert: FleetUnitUnhealthy
        expr: max by (job, subject) (fleet_alert{name="FleetUnitUnhealthy"})
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.subject }} fails its check. See 'fleetctl alerts'."

      - alert: FleetNoPrimary
        expr: max by (job, subject) (fleet_alert{name="FleetNoPrimary"})
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.subject }} has no primary. See 'fleetctl alerts'."

      - alert: FleetUnitHasWarning
        expr: max by (job, subject) (fleet_alert{name="FleetUnitHasWarning"})
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subject }} needs attention. See 'fleetctl alerts'."

      - alert: FleetUnitHasOnlyCopy
        expr: max by (job, subject) (fleet_alert{name="FleetUnitHasOnlyCopy"})
        labels:
          severity: warning
        annotations:
          summary: "Only one machine has the image or a download of {{ $labels.subject }}. See 'fleetctl alerts'."

      - alert: FleetTimerOverdue
        expr: max by (job, subject) (fleet_alert{name="FleetTimerOverdue"})
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.subject }} misses its firings. See 'fleetctl alerts'."

      - alert: OutOfMemory
        expr: max by (job, subject) (fleet_alert{name="OutOfMemory"})
        labels:
          severity: critical
        annotations:
          summary: "The machine {{ $labels.subject }} has killed processes for lack of memory. See 'fleetctl alerts'."

      - alert: DiskAlmostFull
        expr: max by (job, subject) (fleet_alert{name="DiskAlmostFull"})
        labels:
          severity: warning
        annotations:
          summary: "The disk {{ $labels.subject }} uses more than 90% of its space or inodes. See 'fleetctl alerts'."

      - alert: FleetBackupFailed
        expr: max by (job, subject) (fleet_alert{name="FleetBackupFailed"})
        labels:
          severity: warning
        annotations:
          summary: "The backup of {{ $labels.subject }} has failed. See 'fleetctl alerts'."

      - alert: FleetBackupOverdue
        expr: max by (job, subject) (fleet_alert{name="FleetBackupOverdue"})
        labels:
          severity: warning
        annotations:
          summary: "The backup of {{ $labels.subject }} is overdue. See 'fleetctl alerts'."

      - alert: FleetBackupCheckFailed
        expr: max by (job, subject) (fleet_alert{name="FleetBackupCheckFailed"})
        labels:
          severity: critical
        annotations:
          summary: "The backups of {{ $labels.subject }} have failed their check. See 'fleetctl alerts'."

      - alert: FleetUnitWaitsForData
        expr: max by (job, subject) (fleet_alert{name="FleetUnitWaitsForData"})
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.subject }} waits for its data. See 'fleetctl alerts'."

      - alert: FleetUnitAwayFromData
        expr: max by (job, subject) (fleet_alert{name="FleetUnitAwayFromData"})
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.subject }} runs away from its data, or has two copies. See 'fleetctl alerts'."

      - alert: FleetOperationHalted
        expr: max by (job, subject) (fleet_alert{name="FleetOperationHalted"})
        labels:
          severity: warning
        annotations:
          summary: "The operation '{{ $labels.subject }}' is halted. See 'fleetctl alerts'."

      - alert: AlertsNotDelivered
        expr: max by (job, subject) (fleet_alert{name="AlertsNotDelivered"})
        labels:
          severity: warning
        annotations:
          summary: "fleetd cannot deliver to its {{ $labels.subject }}. See 'fleetctl alerts'."
