using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Metrics;

// docs/reference/metrics.md, "One address for each machine": a source that fails is left out and named, and the others stay.
public sealed class MachineMetricsTests : IAsyncLifetime
{
    private const string OfEtcd = "# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n";
    private readonly string _directory = Directory.CreateTempSubdirectory("metrics").FullName;
    private readonly SteppedTime _time = new();
    private Func<Task<RegistrySnapshot?>> _registry = () => Task.FromResult<RegistrySnapshot?>(RegistrySnapshot.Empty);
    private string _etcdText = OfEtcd;
    private LoopbackServer? _etcd;
    private EtcdHttpClient? _http;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private FleetConfig Config => new() { EtcdServers = [_etcd!.Url], StateDirectory = _directory };

    public async ValueTask InitializeAsync()
    {
        _etcd = await LoopbackServer.StartAsync(http => http.Response.WriteAsync(_etcdText, http.RequestAborted));
        _http = new(new() { Endpoints = [_etcd.Url], EndpointTimeout = TimeSpan.FromSeconds(30) });
    }

    public async ValueTask DisposeAsync()
    {
        _http!.Dispose();
        await _etcd!.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Scrapes_share_a_read_that_hangs_and_get_the_other_sources()
    {
        var (hanging, reads) = (new TaskCompletionSource<RegistrySnapshot?>(), 0);
        _registry = () =>
        {
            Interlocked.Increment(ref reads);
            return hanging.Task;
        };
        var metrics = Create(Config, TimeProvider.System);
        for (int scrape = 0; scrape < 3; scrape++)
        {
            string text = await metrics.ReadAsync(TimeSpan.FromMilliseconds(10), Cancel);

            Assert.Contains("# The source registry is missing: it does not answer in time\n", text, StringComparison.Ordinal);
            Assert.Contains("\nfleet_engine_leader_start_time 0\n", text, StringComparison.Ordinal);
        }

        await Eventually.IsTrueAsync(() => reads > 0, "the registry is not read");
        Assert.Equal(1, reads);
        hanging.SetResult(RegistrySnapshot.Empty);
        Assert.Contains("fleet_machines 0", await ReadAsync(metrics));
    }

    [Fact]
    public async Task No_state_of_the_cluster_is_repeated_after_the_registry_is_lost()
    {
        var metrics = Create(Config, _time);
        Assert.Contains("# TYPE fleet_unit_state gauge", await ReadAsync(metrics));

        _registry = () => Task.FromResult<RegistrySnapshot?>(null);
        string[] lines = await ReadAsync(metrics);

        Assert.Contains(Up("registry", 0), lines);
        Assert.Contains("etcd_server_has_leader 1", lines);
        Assert.DoesNotContain(lines, line => line.Contains("fleet_unit", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("<html>It works</html>\n")]
    [InlineData("")]
    [InlineData(OfEtcd + "etcd_store_watchers{a=\"cut")]
    [InlineData(OfEtcd + OfEtcd)]
    public async Task A_bad_answer_of_etcd_does_not_spoil_the_rest(string answer)
    {
        _etcdText = answer;

        string[] lines = await ReadAsync(Config);

        Assert.Contains(Up("etcd", 0), lines);
        Assert.All(lines, line => Assert.Matches("^(# |fleet_|$)", line));
    }

    [Fact]
    public async Task Each_program_adds_only_the_metrics_of_its_own_names()
    {
        const string OfConfd = """confd_resource_failing{dest="/a \\\"b\"\n, c"} 1""";
        string file = Path.Combine(_directory, "confd.prom");
        await File.WriteAllTextAsync(file, $"{OfConfd}\n{OfEtcd}", Cancel);
        _etcdText = $"{OfEtcd}fleet_machines 7\netcd_a_bucket{{method=\"GET\",le=\"+Inf\"}} 5E-05\n";

        string[] lines = await ReadAsync(Config with { ConfdMetricsFile = file });

        Assert.Contains(OfConfd, lines);
        Assert.Contains("etcd_a_bucket{method=\"GET\",le=\"+Inf\"} 5E-05", lines);
        Assert.DoesNotContain("fleet_machines 7", lines);
        Assert.Distinct(lines);
    }

    [Fact]
    public async Task The_reason_for_a_missing_source_has_no_password()
    {
        _registry = () => throw new IOException("http://fleet:secret@h:2379 is silent");

        Assert.Contains("# The source registry is missing: http://h:2379 is silent", await ReadAsync(Config));
    }

    [Fact]
    public async Task A_confd_without_its_file_is_missing() =>
        Assert.Contains(Up("confd", 0), await ReadAsync(Config with { ConfdMetricsFile = Path.Combine(_directory, "none") }));

    [Theory]
    [InlineData("http://etcd.example:2379", null)]
    [InlineData("http://etcd.example:2379,http://localhost:1,http://127.0.0.1:2", "http://localhost:1")]
    [InlineData("unix:///run/a.sock", "unix:///run/a.sock")]
    public void Only_the_first_server_on_this_machine_is_its_etcd(string servers, string? expected) =>
        Assert.Equal(expected, new LocalEtcd(null).FindAmong(servers.Split(',').Select(server => new Uri(server)))?.OriginalString);

    [Theory]
    [InlineData(null, 1, "0")]
    [InlineData("1800000000\n", 1, "1800000000")]
    [InlineData("\uFEFF1800000000 \r\n", 1, "1800000000")]
    [InlineData("", 0, null)]
    [InlineData("yesterday\n", 0, null)]
    public async Task The_time_of_the_backup_comes_from_its_file(string? content, int isUp, string? seconds)
    {
        if (content is not null)
        {
            await File.WriteAllTextAsync(Path.Combine(_directory, "last-backup"), content, Cancel);
        }

        string[] lines = await ReadAsync(Config);

        Assert.Contains(Up("backup", isUp), lines);
        Assert.Equal(seconds, lines.SingleOrDefault(line => line.StartsWith("fleet_backup_", StringComparison.Ordinal))?.Split(' ')[1]);
    }

    private static string Up(string source, int value) => $"fleet_metrics_source_up{{source=\"{source}\"}} {value}";

    private static async Task<string[]> ReadAsync(MachineMetrics metrics) =>
        (await metrics.ReadAsync(TimeSpan.FromSeconds(30), Cancel)).Split('\n');

    private Task<string[]> ReadAsync(FleetConfig config) => ReadAsync(Create(config, _time));

    private MachineMetrics Create(FleetConfig config, TimeProvider time)
    {
        var members = new EtcdSurvey(_ => Task.FromResult(EtcdHealth.Unknown("nobody\nanswers")), _time);
        return new(new(), () => _registry(), members, new(config, _http!), time);
    }
}
