using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A web service behind nginx on three hosts with systemd, through every operation that stops an instance.</summary>
public sealed class ServiceTests
{
    private const string Files = """
        mkdir /units && cd /units
        cat >app@.service <<'UNIT'
        [Service]
        ExecStart=/usr/bin/coreutil paas-monitor --port 800%i --release v1
        [X-Fleet]
        Check=http://:800%i/status
        Announce=/services/app/%i
        UNIT
        printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/false\n[X-Fleet]\nGlobal=true\n' >db.service
        printf '[Unit]\nRequires=db.service\nAfter=db.service\n[Service]\nType=oneshot\nExecStart=/bin/true\n[X-Fleet]\nOnce=false\n' \
          >migrate.service
        install -D -t /etc/confd/templates /examples/announce/app.tmpl
        install -D -t /etc/confd/conf.d /examples/announce/app.toml
        echo 'proxy_next_upstream off;' >/etc/nginx/conf.d/strict.conf
        """;

    [Theory]
    [InlineData("built-in")]
    [InlineData("etcd 3")]
    [Repetitions]
    public async Task No_operation_loses_a_request_or_stops_the_last_healthy_instance(string store)
    {
        Repetition.LeaveToLongRun(when: store == "etcd 3");
        await using var network = await HostNetwork.StartAsync();
        var hosts = await StartAsync(network, store == "etcd 3" ? DebianEtcd.Find() : Published.Binary);
        var first = hosts[0];
        await first.ShellAsync($"{Files}\nfleetctl load db && fleetctl scale app 3");
        await first.ShellAsync("systemd-run confd -watch -backend etcd -node http://127.0.0.1:2379");
        await first.UntilAsync("[ $(grep -c 'server 10' /etc/nginx/conf.d/app.conf) = 3 ] && curl -sf 127.0.0.1:8080/status");

        await UnderLoadAsync("sed -i s/v1/v2/ app@.service && fleetctl deploy --wait 1s app@", "is done");
        await UnderLoadAsync("sed -i s/--release/--relase/ app@.service; ! fleetctl deploy app@", "The old version is restored");
        await UnderLoadAsync("sed -i 's/relase v2/release v3/' app@.service; ! fleetctl deploy migrate app@", "did not start");
        await UnderLoadAsync("fleetctl drain 10.0.0.3", "Drained");
        await UnderLoadAsync("fleetctl undrain 10.0.0.3 && fleetctl rebalance && fleetctl restart app@1", "was restarted");
        Assert.Equal("3\n", await first.ShellAsync("fleetctl list-units --fields unit,machine | grep app@ | cut -f 2 | sort -u | wc -l"));
        Assert.Contains("\"v2\"", await first.ShellAsync("curl -sf 127.0.0.1:8080/status"), StringComparison.Ordinal);

        // app@1 freezes, so it stays active and fails its check.
        await Task.WhenAll(hosts.Select(host => host.RunAsync("systemctl kill --signal STOP app@1")));
        await first.UntilAsync("fleetctl why app@2 | grep 'may not stop it now: app@1.service fails its check'");
        await first.ShellAsync("! fleetctl restart --timeout 1s app@2");
        await first.ShellAsync("fleetctl scale app 1 | grep 'Destroyed app@1.service'");

        async Task UnderLoadAsync(string command, string expected)
        {
            await hosts[1].ShellAsync("""
                rm -f /root/answers; systemd-run -u load -p StandardOutput=null -p StandardError=file:/root/answers \
                  curl -s -m 20 --rate 20/s -H 'Connection: close' -w '%{stderr}%{http_code}\n' 'http://10.0.0.1:8080/status?[1-20000]'
                """);
            await hosts[1].UntilAsync("[ $(wc -l </root/answers) -gt 1 ]");
            var outcome = await first.RunAsync($"cd /units; exec 2>&1; {command}", TimeSpan.FromMinutes(6));
            string answers = await hosts[1].ShellAsync("systemctl stop load && head -n -1 /root/answers | sort | uniq -c");

            TestContext.Current.TestOutputHelper!.WriteLine($"{store}: {command}: requests and their status: {answers}");
            Assert.Contains(expected, outcome.Of(command), StringComparison.Ordinal);
            Assert.Matches(@"\A *\d+ 200\n\z", answers);
        }
    }

    /// <summary>Starts a member of this etcd and a fleetd on each host.</summary>
    private static async Task<NspawnHost[]> StartAsync(HostNetwork network, string etcd)
    {
        string[] binds = [$"{Published.Binary}:/usr/bin/coreutil", $"{etcd}:/opt/store/etcd", $"{Published.Root}/examples:/examples"];
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootAsync(number, binds: binds)));
        string members = string.Join(',', Enumerable.Range(1, 3).Select(number => $"n{number}=http://{network.AddressOf(number)}:2380"));
        await Task.WhenAll(hosts.Select((host, index) => host.ShellAsync($"""
            coreutil --install /usr/bin
            address={network.AddressOf(index + 1)}
            systemd-run -p Type=notify /opt/store/etcd --name n{index + 1} --data-dir /var/lib/store --initial-cluster {members} \
              --listen-peer-urls http://$address:2380 --initial-advertise-peer-urls http://$address:2380 \
              --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$address:2379
            systemd-run --setenv FLEET_PUBLIC_IP=$address fleetd
            """)));
        await hosts[0].UntilAsync("[ $(fleetctl list-machines --no-legend | wc -l) = 3 ]");
        return hosts;
    }
}
