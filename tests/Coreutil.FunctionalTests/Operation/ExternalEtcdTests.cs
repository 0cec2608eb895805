using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.SetupTests;

namespace Coreutil.FunctionalTests.Operation;

/// <summary><c>coreutil setup --etcd</c> with Debian's etcd, which demands a certificate and a user.</summary>
public sealed class ExternalEtcdTests
{
    internal const string Url = "https://10.0.0.9:2379";
    internal const string Tls = "--etcd-ca-file /tls/ca.pem --etcd-cert-file /tls/client.pem --etcd-key-file /tls/client.key";
    private const string Peer = "http://store.example.test:2380";

    /// <summary>
    /// Starts the etcd on host 9, with the users fleet and edge. Returns the bind that gives a host the files below /tls.
    /// </summary>
    internal static async Task<string> StartEtcdAsync(HostNetwork network)
    {
        string directory = Directory.CreateDirectory(network.Directory["tls"]).FullName;
        var files = new EtcdCertificates(directory, "10.0.0.9");

        // The first password needs quotes for systemd and for a shell, and the second file comes from Windows.
        await File.WriteAllTextAsync(files["fleet.password"], "a \"b\" $c \\ 'd'\n");
        await File.WriteAllTextAsync(files["edge.password"], "\uFEFFedge's\r\n");
        string[] binds = [$"{DebianEtcd.Find(EtcdVersion.V35)}:/usr/bin/etcd", $"{Published.Binary}:/usr/bin/coreutil", directory];
        var host = await network.BootAsync(9, binds: binds);
        await host.ShellAsync($$"""
            set -e
            systemd-run -p Type=notify etcd --listen-client-urls {{Url}},http://127.0.0.1:2379 --advertise-client-urls {{Url}} \
              --initial-advertise-peer-urls {{Peer}} --initial-cluster default={{Peer}} \
              --bcrypt-cost 4 {{string.Join(' ', files.ServerFlags)}}
            ctl() { coreutil etcdctl --no-sync --endpoint http://127.0.0.1:2379 --timeout 20s --total-timeout 20s "$@"; }
            ETCDCTL_NEW_PASSWORD=root ctl user add root
            ctl role add fleet
            ctl role grant fleet --path '/_coreos.com/fleet/*' --readwrite
            ctl role grant fleet --path '/app*' --readwrite
            for user in fleet edge; do
              ETCDCTL_NEW_PASSWORD_FILE={{directory}}/$user.password ctl user add $user
              ctl user grant $user --roles fleet
            done
            ctl auth enable
            """);
        return $"{directory}:/tls";
    }

    [Fact]
    [Repetitions]
    public async Task Machines_form_a_cluster_on_an_existing_etcd_and_a_removal_names_the_credentials()
    {
        Repetition.LeaveToLongRun();
        await using var network = await HostNetwork.StartAsync();
        string tls = await StartEtcdAsync(network);
        string release = $"{await Published.Release}:/root/release";
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootAsync(number, binds: [release, tls])));
        var (first, second, worker) = (hosts[0], hosts[1], hosts[2]);
        const string Install = "/root/release/install.sh /root/release";
        await Task.WhenAll(first.ShellAsync(Install), second.ShellAsync($"{Install} --without-etcd"), worker.ShellAsync(Install));
        const string Setup = $"coreutil setup --etcd {Url} {Tls} --etcd-user fleet --etcd-password-file";

        await RefuseAsync(first, $"{Setup} /tls/edge.password", $"cannot use {Url} with the password of the user fleet");
        await first.ShellAsync("[ ! -e /var/lib/coreutil ]");
        Assert.Equal("fleet and confd run on 10.0.0.1 and start at boot.\n", await first.ShellAsync($"{Setup} /tls/fleet.password"));
        await RefuseAsync(second, $"{Setup} /tls/fleet.password", "has a cluster already");
        await second.ShellAsync((await InviteAsync(first, 1))[0]);
        await first.UntilAsync("grep -x 0 /root/ended");
        await worker.ShellAsync((await InviteAsync(second, 1, "--worker --etcd-user edge --etcd-password-file /tls/edge.password"))[0]);

        await first.ShellAsync("""
            set -e
            if systemctl is-active etcd; then exit 1; fi
            printf hush | fleetctl secret set token
            printf '[Service]\nExecStartPre=/bin/echo begins\nExecStart=/bin/sleep 1000\n' >/all.service
            printf '[X-Fleet]\nGlobal=true\nCredential=token\n' >>/all.service
            fleetctl start /all.service
            set -a; . /var/lib/coreutil/cluster/etcd/environment
            etcdctl --no-sync set /app/a 1
            """);
        await worker.ShellAsync("""
            set -e
            [ ! -e /var/lib/coreutil/cluster/authority.pem ]
            if grep -rF '$c' /var/lib/coreutil /etc/systemd; then exit 1; fi
            printf '[template]\nsrc = "a"\ndest = "/run/a"\nkeys = ["/app"]\n' >/etc/confd/conf.d/a.toml
            echo '{{getv "/app/a"}}' >/etc/confd/templates/a
            systemctl restart confd
            """);
        await worker.UntilAsync("grep -x 1 /run/a && grep -x hush /run/credentials/all.service/token");
        await first.UntilAsync("fleetctl logs --machine n3 all | grep begins");

        // The worker passes an upload on to the other machines.
        await worker.ShellAsync($"{Shipping.HostShippingTests.Deploy("v1", "Global=true")}; [ ! -e /var/lib/fleet/uploads ]");
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("grep v1 /run/web/version")));

        string removal = await first.ShellAsync("coreutil setup remove n3");
        Assert.Contains("change them with 'fleetctl secret set': token\n", removal, StringComparison.Ordinal);
        Assert.Contains("the password of the user edge and the client certificate", removal, StringComparison.Ordinal);
        await worker.ShellAsync("! systemctl is-active all");
        await worker.ShellAsync("! curl -sk --cert /var/lib/coreutil/cluster/member.pem https://10.0.0.1:2382/fleet/v1/units");

        await TheGateFindsTheMemberByItsNameAsync(first, second);

        // A later setup needs no options, and the secret opens with the new key.
        await second.RestartAsync();
        await second.UntilAsync("grep -x hush /run/credentials/all.service/token");
        await second.ShellAsync("coreutil setup");
    }

    private static async Task TheGateFindsTheMemberByItsNameAsync(NspawnHost first, NspawnHost second)
    {
        const string Unplaced = "fleet cannot tell which machine runs the member of etcd at store.example.test";
        await first.ShellAsync($"fleetctl drain --dry-run n2 2>&1 | grep '{Unplaced}'");
        await RefuseAsync(first, "fleetctl reboot n2", Unplaced);
        await first.ShellAsync("""
            way=$(fleetctl reboot n2 2>&1 | sed -n "s/.*go on with '\(.*\)'.*/\1/p")
            $way --dry-run | grep 'Would reboot n2'
            """);

        // The member's name then leads to an address of n2 that is not its public_ip.
        await second.ShellAsync("""
            set -e
            ip address add 10.9.0.2/24 dev host0
            echo 10.9.0.2 store.example.test >>/etc/hosts
            coreutil setup --rolling --metadata store=here
            """);
        await first.UntilAsync("fleetctl status --failover --machine n2 | grep 'etcd, until the machine is back'");
        await first.ShellAsync("fleetctl reboot --dry-run n1 | grep 'Would reboot n1'");
    }
}
