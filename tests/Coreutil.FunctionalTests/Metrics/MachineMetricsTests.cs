using System.Text.Json;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Metrics;

/// <summary>The address of metrics_listen with real daemons, Prometheus and promtool (docs/reference/metrics.md).</summary>
public sealed class MachineMetricsTests : IAsyncLifetime
{
    private const string UnitFailed = "broken.service has failed. See 'fleetctl journal broken.service'.";
    private const string FailedState = """fleet_unit_state{unit="broken.service",state="failed"} 1""";
    private readonly TemporaryDirectory _directory = new();
    private readonly Stack<IAsyncDisposable> _running = [];
    private readonly Dictionary<string, string> _clientUrls = [];
    private readonly Dictionary<string, string> _peerUrls = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string InitialCluster => string.Join(',', _peerUrls.Select(member => $"{member.Key}={member.Value}"));

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        foreach (var part in _running)
        {
            await part.DisposeAsync();
        }

        _directory.Dispose();
    }

    [Fact]
    public async Task A_failed_unit_and_a_full_disk_each_fire_one_alert()
    {
        Prometheus.Find("prometheus");
        var disk = Keep(await SmallDisk.MountAsync(_directory["e1"], "24m"));
        await StartMembersAsync("e1", "e2", "e3");
        var (member, worker) = (FreeAddress(), FreeAddress());
        var prometheus = Keep(await Prometheus.StartAsync(_directory["prometheus"], member, worker));
        await StartFleetdAsync("m1", _clientUrls["e1"], member, "--disable-engine=true");
        var fleet = await StartFleetdAsync("m2", await StartProxyAsync(), worker, $"--confd-metrics-file={await StartConfdAsync()}");

        await StartBrokenUnitAsync(fleet);
        await prometheus.UntilFiringAsync(UnitFailed);

        await CheckAsync(await UntilAsync(fleet, member, FailedState, "etcd_server_has_leader 1", Up("members", 1)));
        string ofWorker = await UntilAsync(fleet, worker, FailedState, "etcd_proxy_requests_total{", "confd_reload_failing{dest=");
        await CheckAsync(ofWorker);
        Assert.DoesNotContain("etcd_server_", ofWorker, StringComparison.Ordinal);

        disk.FillUp();
        await prometheus.UntilFiringAsync(UnitFailed, $"The disk of etcd on {member} is full. Make room, and the member continues.");
        await UntilAsync(fleet, worker, """alarm="disk_full"} 1""");

        disk.MakeRoom();
        await prometheus.UntilFiringAsync(UnitFailed);
    }

    [Fact]
    public async Task While_etcd_is_frozen_the_answer_says_so_and_has_no_states()
    {
        Prometheus.Find("promtool");
        var etcd = (await StartMembersAsync("e1"))[0];
        string address = FreeAddress();
        var fleet = await StartFleetdAsync("m2", _clientUrls["e1"], address);
        await StartBrokenUnitAsync(fleet);
        await UntilAsync(fleet, address, FailedState);

        await etcd.SignalAsync("STOP");
        try
        {
            string text = await UntilAsync(fleet, address, Up("etcd", 0), Up("registry", 0), Up("members", 0), Up("backup", 1));
            Assert.DoesNotContain("fleet_unit_state", text, StringComparison.Ordinal);
            await CheckAsync(text);
        }
        finally
        {
            await etcd.SignalAsync("CONT");
        }

        await UntilAsync(fleet, address, FailedState, Up("etcd", 1));
    }

    [Fact]
    public async Task A_full_store_is_an_alarm()
    {
        var (etcd, url) = await Daemon.StartEtcdAsync(_directory["e1"], arguments: ["--quota-backend-bytes", "100000"]);
        Keep(etcd);
        string address = FreeAddress();
        var fleet = await StartFleetdAsync("m2", url, address);
        await UntilAsync(fleet, address, """alarm="store_full"} 0""");

        using var value = new FormUrlEncodedContent([new("value", new string('v', 200000))]);
        using var written = await Daemon.Http.PutAsync(new Uri($"{url}/v2/keys/large"), value, Cancel);

        await UntilAsync(fleet, address, """alarm="store_full"} 1""", Up("etcd", 1), Up("registry", 1));
    }

    [Fact]
    public async Task An_etcd_3_gives_its_alarm_but_none_of_its_metrics()
    {
        var (etcd, url) = await Daemon.StartAsync(new DebianEtcd(EtcdVersion.V35), _directory["e1"]);
        Keep(etcd);
        string address = FreeAddress();
        var fleet = await StartFleetdAsync("m2", url, address);
        string text = await UntilAsync(fleet, address, "fleet_machines 1", """alarm="store_full"} 0""");
        Assert.DoesNotContain("\netcd_", text, StringComparison.Ordinal);

        using var status = JsonDocument.Parse(await PostAsync($"{url}/v3/maintenance/status", "{}"));
        string id = status.RootElement.GetProperty("leader").ToString();
        await PostAsync($"{url}/v3/maintenance/alarm", $$"""{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"{{id}}"}""");

        text = await UntilAsync(fleet, address, """alarm="store_full"} 1""");
        Assert.DoesNotContain("\netcd_", text, StringComparison.Ordinal);
    }

    private static string FreeAddress() => $"127.0.0.1:{FreePorts.Next()}";

    private static string Up(string source, int value) => $"fleet_metrics_source_up{{source=\"{source}\"}} {value}";

    private static async Task<string> PostAsync(string url, string json)
    {
        using var body = new StringContent(json);
        using var reply = await Daemon.Http.PostAsync(new Uri(url), body, Cancel);
        return await reply.EnsureSuccessStatusCode().Content.ReadAsStringAsync(Cancel);
    }

    /// <summary>Returns the first answer that has all these texts. Every answer must be a success.</summary>
    private static async Task<string> UntilAsync(FleetMachine fleet, string address, params string[] texts)
    {
        string answer = "";
        await fleet.Process.UntilAsync(HasAllAsync, TimeSpan.FromSeconds(60), $"the metrics lack one of: {string.Join(", ", texts)}");
        return answer;

        async Task<bool> HasAllAsync()
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{address}/metrics");
            request.Headers.Add("X-Prometheus-Scrape-Timeout-Seconds", "1");
            using var reply = await Daemon.Http.SendAsync(request, Cancel);
            answer = await reply.EnsureSuccessStatusCode().Content.ReadAsStringAsync(Cancel);
            return texts.All(text => answer.Contains(text, StringComparison.Ordinal));
        }
    }

    private async Task CheckAsync(string metrics)
    {
        await File.WriteAllTextAsync(_directory["metrics.txt"], metrics, Cancel);
        await Published.ShellAsync($"'{Prometheus.Find("promtool")}' check metrics <'{_directory["metrics.txt"]}'");
    }

    private T Keep<T>(T part)
        where T : IAsyncDisposable
    {
        _running.Push(part);
        return part;
    }

    private async Task<Daemon> StartAsync(string command, Func<Task<bool>> answers) =>
        Keep(await Daemon.StartAsync(Published.Binary, command.Split(' '), answers));

    private async Task<List<Daemon>> StartMembersAsync(params string[] names)
    {
        foreach (string name in names)
        {
            (_clientUrls[name], _peerUrls[name]) = (DebianEtcd.FreeUrl(), DebianEtcd.FreeUrl());
        }

        List<Daemon> members = [];
        foreach (string name in names)
        {
            var (client, peer) = (_clientUrls[name], _peerUrls[name]);
            members.Add(await StartAsync(
                $"etcd --name {name} --data-dir {_directory[name]} --listen-client-urls {client} --advertise-client-urls {client} "
                + $"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster {InitialCluster}",
                () => Task.FromResult(true)));
        }

        string health = $"{_clientUrls[names[0]]}/health";
        await members[0].UntilAsync(() => Daemon.SucceedsAsync(health), TimeSpan.FromSeconds(60), "there is no leader");
        return members;
    }

    private async Task<string> StartProxyAsync()
    {
        string url = DebianEtcd.FreeUrl();
        await StartAsync(
            $"etcd --proxy on --data-dir {_directory["proxy"]} --listen-client-urls {url} --initial-cluster {InitialCluster}",
            () => Daemon.SucceedsAsync($"{url}/health"));
        return url;
    }

    /// <summary>Returns the path of its metrics file.</summary>
    private async Task<string> StartConfdAsync()
    {
        string directory = _directory["confd"];
        string resource = $"[template]\nsrc = \"a\"\ndest = \"{directory}/a\"\nkeys = [\"/a\"]\nreload_cmd = \"true\"\n";
        await File.WriteAllTextAsync($"{Directory.CreateDirectory($"{directory}/conf.d")}/a.toml", resource, Cancel);
        await File.WriteAllTextAsync($"{Directory.CreateDirectory($"{directory}/templates")}/a", "text", Cancel);
        string file = $"{directory}/confd.prom";
        await StartAsync(
            $"confd -backend env -config-file /dev/null -confdir {directory} -metrics-file {file}",
            () => Task.FromResult(File.Exists(file)));
        return file;
    }

    private async Task<FleetMachine> StartFleetdAsync(string id, string etcd, string address, params string[] arguments)
    {
        string[] all = [$"--metrics-listen={address}", $"--docker-endpoint=unix://{_directory["none"]}", .. arguments];
        var machine = Keep(new FleetMachine(_directory[id], id, etcd, all));
        await machine.StartAsync();
        await machine.UntilRegisteredAsync();
        return machine;
    }

    private async Task StartBrokenUnitAsync(FleetMachine fleet)
    {
        await File.WriteAllTextAsync(_directory["broken.service"], "[Service]\nExecStart=/bin/false\n[X-Fleet]\nMachineID=m2\n", Cancel);
        (await fleet.FleetctlAsync("start", "--no-block", _directory["broken.service"])).Of("fleetctl start");
    }
}
