namespace Coreutil.FunctionalTests.Durability;

/// <summary>A command whose success must outlast a power cut. Its scripts run in /root, and $n differs for each round.</summary>
/// <param name="Check">Succeeds once the effect is there.</param>
internal sealed record ChangingCommand(string Name, string Prepare, string Command, string Check)
{
    public const string Install = "release/install.sh release";

    private const string WriteWeb = """
        mkdir -p web/app; printf 'echo %s >/run/version; exec sleep 1000\n' $n >web/app/run
        printf '%s\n' [Service] 'ExecStart=/bin/sh ${FETCH_DIRECTORY}/run' [X-Fleet] Fetch=./app >web/web.service
        """;

    private const string WriteJob = """
        mkdir -p job
        printf '%s\n' [Service] Type=oneshot StateDirectory=job "ExecStart=/bin/sh -c 'seq 1000 >/var/lib/job/$n'" \
          [X-Fleet] Once=true >job/fill.service
        """;

    private const string DeployDatabase = """
        printf '%s\n' RESTIC_REPOSITORY=/var/lib/vault RESTIC_PASSWORD=any >vault.env
        fleetctl secret set vault vault.env
        printf '%s\n' [Service] StateDirectory=db 'ExecStart=/bin/sleep 1000' [X-Fleet] Backup=vault >db.service
        mkdir -p /var/lib/db; echo $n >/var/lib/db/rows
        fleetctl deploy db.service
        """;

    private const string WriteTemplates = """
        mkdir -p confd/{conf.d,templates} out
        echo '{{getv "/value"}}' >confd/templates/value
        for name in a b; do
          printf '%s\n' [template] 'src="value"' "dest=\"/root/out/$name\"" 'keys=["/value"]' >confd/conf.d/$name.toml
        done
        """;

    private const string WriteCloudConfig = """
        printf '#cloud-config\nwrite_files:\n' >user-data
        for name in a b; do printf -- '- path: /etc/written-%s/%s\n  content: "%s"\n' $n $name $n >>user-data; done
        """;

    /// <summary>The commands that need no cluster, or that make it.</summary>
    public static ChangingCommand[] OfBareHost { get; } =
    [
        new(
            "install.sh", "[ ! -e /usr/bin/coreutil ] || release/install.sh --uninstall", Install,
            "tar -xOf release/coreutil-*-linux-*.tar.gz usr/bin/coreutil | cmp - /usr/bin/coreutil && etcdctl --version"
                + " && [ -s /usr/lib/systemd/system/fleet.service ] && [ -z \"$(find /usr /etc -xdev -name '*.coreutil-new')\" ]"),
        new(
            "cloud-config", $"[ -e /usr/bin/coreutil ] || {Install}\n{WriteCloudConfig}", "coreos-cloudinit --from-file user-data",
            "[ \"$(cat /etc/written-$n/{a,b})\" = $n$n ]"),
        new(
            "confd", $"[ -e /usr/bin/coreutil ] || {Install}\n{WriteTemplates}", "VALUE=$n confd -onetime -backend env -confdir confd",
            "[ \"$(cat out/{a,b} | xargs)\" = \"$n $n\" ]"),
        new(
            "setup",
            $$"""
            [ -e /usr/bin/coreutil ] || {{Install}}
            systemctl disable --now fleet etcd
            rm -rf /var/lib/{coreutil,fleet,private/etcd} /etc/systemd/system/{etcd,fleet}.service.d
            systemctl daemon-reload
            """,
            "coreutil setup", "fleetctl status | grep '1 up'"),
    ];

    public static ChangingCommand[] OfCluster { get; } =
    [
        new("etcdctl set", "", "etcdctl set /key $n", "[ $(etcdctl get /key) = $n ]"),
        new("secret set", "echo $n >value", "fleetctl secret set secret-$n value", "fleetctl secret list | grep secret-$n"),
        new("deploy", WriteWeb, "fleetctl deploy --app site web", "[ $(cat /run/version) = $n ]"),
        new("job", WriteJob, "fleetctl deploy --app jobs job", "seq 1000 | cmp - /var/lib/job/$n"),
        new(
            "stop", $"{WriteWeb}\nfleetctl deploy --app site web; fleetctl start site-web", "fleetctl stop site-web",
            "fleetctl list-units | grep 'site-web.*inactive'"),
        new(
            "data backup", DeployDatabase, "fleetctl data backup db",
            "RESTIC_PASSWORD=any restic -r /var/lib/vault/db.service --no-lock dump latest / | grep -a $n"),
        new(
            "data restore", $"{DeployDatabase}\nfleetctl data backup db; echo later >/var/lib/db/rows", "fleetctl data restore db",
            "[ $(cat /var/lib/db/rows) = $n ] && systemctl is-active db"),
        new("setup backup", "", "coreutil setup backup /root/backups-$n", "cd backups-$n; cd $(ls | tail -n 1) && sha256sum -c SHA256SUMS"),
    ];
}
