using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Durability;

/// <summary>Three members. n2 runs a strict database with backups, a program from an upload, a container and a preview.</summary>
internal sealed partial class DamageSite(FaultyNetwork faults) : IAsyncDisposable
{
    /// <summary>Each program notes what it has found at its start, so a start on wrong files cannot pass unseen.</summary>
    private const string Deploy = """
        onVictim="MachineID=$(fleetctl list-machines --full | grep ^2 | cut -f1)"
        mkdir -p site/app preview
        printf 'echo "web %s" >>/var/log/starts; exec sleep 1000\n' "$(seq -s '' 100)" >site/app/run
        printf '%s\n' [Service] 'ExecStart=/bin/sh ${FETCH_DIRECTORY}/run' Restart=always [X-Fleet] Fetch=./app Credential=word \
          $onVictim >site/web.service
        printf '%s\n' [Service] StateDirectory=disk/db Restart=always \
          "ExecStart=/bin/sh -c 'echo db \$\$(cat /var/lib/disk/db/rows) >>/var/log/starts; exec sleep 1000'" \
          [X-Fleet] Backup=vault $onVictim >site/db.service
        printf '%s\n' [Service] StateDirectory=@APP@ 'ExecStart=/bin/sleep 1000' [X-Fleet] Sticky=false $onVictim >preview/draft.service
        printf '%s\n' [Container] Image=localhost/box 'Exec=/busybox sleep 1000' Network=none StopTimeout=0 \
          [X-Fleet] $onVictim >site/box.container
        tar -C /image -c . | docker import - localhost/box
        printf '%s\n' RESTIC_REPOSITORY=/var/lib/vault RESTIC_PASSWORD=any >vault.env
        fleetctl secret set vault vault.env
        echo sesame | fleetctl secret set word
        fleetctl deploy --app site site
        fleetctl deploy --app preview --expire 72h preview
        fleetctl data backup site-db
        for key in $(seq 250); do echo "url=127.0.0.1:2379/v2/keys/filler?value=$key"; done | curl -s -X PUT -K - >/dev/null
        etcdctl set /acknowledged yes
        """;

    private const string IsWhole = """
        status=$(fleetctl status | tee /dev/stderr) &&
          [[ $status = *'3 up, 0 lost'*'4 wanted, 4 running'*'3 of 3 members healthy'* ]] &&
          [ $(curl -s 127.0.0.1:2379/v2/members/voters | grep -o peerURLs | wc -l) = 3 ] &&
          systemctl is-active site-web site-db site-box preview-draft && [ $(wc -l </var/log/starts) -ge 2 ] &&
          curl -sf '127.0.0.1:2379/v2/keys/acknowledged?quorum=true'
        """;

    public FaultyNetwork Faults => faults;

    public NspawnHost First => faults.Network["n1"];

    public NspawnHost Victim => faults.Network["n2"];

    public static async Task<DamageSite> CreateAsync() => new(await FaultyNetwork.StartAsync());

    public async Task DeployAsync()
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        var hosts = await Task.WhenAll(
            Enumerable.Range(1, 3).Select(n => faults.BootInstalledAsync(n, BackupSite.ResticOf(n), "/bin/busybox:/image/busybox")));
        await Victim.ShellAsync("""
            echo ETCD_SNAPSHOT_COUNT=200 >>/etc/default/etcd
            mkdir -p /var/lib/disk/db; echo 300 >/var/lib/disk/db/rows
            """);
        await Task.WhenAll(hosts[..2].Select(host => host.ShellAsync("systemctl enable --now docker")));
        await First.ShellAsync("coreutil setup --network 192.0.2.0/24");
        await SetupTests.JoinAsync(First, hosts[1..]);
        await First.TypeAsync(Deploy);
        await Victim.TypeAsync("coreutil setup backup");
        Assert.True(await HealsAsync(seconds: 60), "the site does not run");
    }

    /// <summary>The victim runs the script without its daemons and units, and boots.</summary>
    public async Task RebootAfterAsync(string script)
    {
        await Victim.ShellAsync($"""
            set -e
            pkill -STOP -f '^/usr/bin/coreutil (fleetd|etcd)'
            {script}
            : >/var/log/starts; sync --file-system /root
            """);
        string id = (await Victim.ShellAsync("cat /etc/machine-id")).Trim();
        var boot = await faults[2].CutPowerAsync();

        // A real boot takes so long that the registration expires.
        string registration = $"/_coreos.com/fleet/machines/{id}/object";
        await First.UntilAsync($"etcdctl --endpoints unix:///run/etcd-root/etcd.sock rm {registration}; ! etcdctl get {registration}");
        await boot();
    }

    public async Task<bool> HealsAsync(int seconds)
    {
        string wait = $"until ({IsWhole}) &>/tmp/seen; do [ $SECONDS -lt {seconds} ] || {{ cat /tmp/seen; exit 1; }}; sleep 0.5; done";
        var outcome = await Victim.RunAsync(wait, TimeSpan.FromSeconds(seconds + 60));
        TestContext.Current.TestOutputHelper!.Write(outcome.Output);
        return outcome.ExitCode == 0;
    }

    public async Task AssertNoWrongStartAsync() => Assert.Equal(
        $"db 300\nweb {string.Concat(Enumerable.Range(1, 100))}\n", await Victim.ShellAsync("sort -u /var/log/starts"));

    /// <summary>Pastes the command of an alert, and then the one with these words that it prints. Returns the second one.</summary>
    public async Task<string> FollowAlertAsync(string alert, string words)
    {
        const string Wait = "until ! fleetctl alerts -o json >/tmp/alerts && grep -q $alert /tmp/alerts; do sleep 1; done; cat /tmp/alerts";
        string alerts = (await First.RunAsync($"alert={alert}; {Wait}", TimeSpan.FromMinutes(5))).Of($"the wait for {alert}");
        var next = NextCommand().Match(alerts, alerts.IndexOf(alert, StringComparison.Ordinal));
        Assert.True(next.Success, alerts);
        string advice = await First.TypeAsync($"{next.Groups["command"]} 2>&1 || true");
        var cure = Regex.Match(advice, $"fleetctl {words}[^'\n]*");
        Assert.True(cure.Success, advice);
        await First.TypeAsync(cure.Value);
        return cure.Value;
    }

    public ValueTask DisposeAsync() => faults.DisposeAsync();

    [GeneratedRegex("\"next\": *\"(?<command>[^\"]*)")]
    private static partial Regex NextCommand();
}
