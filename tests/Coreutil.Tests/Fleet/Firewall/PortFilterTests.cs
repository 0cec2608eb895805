using System.Net;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Firewall;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared.Fleet;

namespace Coreutil.Tests.Fleet.Firewall;

// docs/reference/private-ports.md. The functional PrivatePortsTests judge the rules in a real kernel.
public sealed partial class PortFilterTests : IAsyncDisposable
{
    private static readonly Host _own = new("a", "127.0.0.1", 2379, "YQ==");
    private static readonly Host _other = new("b", "127.0.0.2", 2379, "Yg==", IsWorker: true);
    private static readonly PrivatePorts _on = new(IsOn: true, "");

    private readonly string _directory = Directory.CreateTempSubdirectory("filter-").FullName;
    private readonly CancellationTokenSource _stop = new();
    private readonly EtcdHttpClient _http = new(new EtcdClientOptions { Endpoints = [new("unix:///nonexistent")] });
    private readonly RegistryKeys _paths = new("/fleet/");
    private readonly SteppedTime _time = new();
    private readonly FakeKeys _keys = new();
    private readonly FakeNft _nft = new();
    private readonly List<Task> _running = [];
    private readonly MemoryUnitManager _manager;
    private readonly LocalUnits _units;
    private readonly RecordedLog _log = new();
    private IPAddress? _source;
    private int _changes;
    private Container? _container;
    private bool _hasIngress = true;

    public PortFilterTests()
    {
        _manager = new(_time);
        _units = new(_manager, new($"{_directory}/launched", "boot"), new() { HostName = "n1", MachineId = "a" });
    }

    private RosterStore Store => new(_keys, _paths);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running).EndAsync();
        _stop.Dispose();
        _http.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task A_unit_is_refused_until_its_port_is_closed_and_only_a_lasting_failure_is_published()
    {
        var filter = await StartAsync(_on);
        _nft.Failure = "out of memory";

        await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, 5432));
        Assert.Null(filter.State.Error);
        _time.Advance(TimeSpan.FromSeconds(30));
        await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, 5432));
        Assert.Equal("out of memory", filter.State.Error);

        _nft.Failure = null;
        await CloseAsync(filter, 5432);
        Assert.Matches("set ports .*{ 5432 }", _nft.Table);
        Assert.Equal(new(Applied: _on.Mark), filter.State);
    }

    [Fact]
    public async Task After_a_timeout_of_nft_units_are_refused_at_once_until_it_answers_again()
    {
        var filter = await StartAsync(_on);
        (_nft.Failure, _nft.OnCall) = ("timeout", () => _time.Advance(TimeSpan.FromSeconds(20)));
        await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, 5432));
        int calls = _nft.Calls;

        await Assert.ThrowsAsync<IOException>(() => CloseAsync(filter, 5432));
        Assert.Equal(calls, _nft.Calls);

        (_nft.Failure, _nft.OnCall) = (null, null);
        _running.Add(filter.RunAsync(_stop.Token));
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));
        await CloseAsync(filter, 5432);
    }

    [Theory]
    [InlineData("[Service]\nExecStart=/bin/db", "5432, 8008")]
    [InlineData("[Service]\nExecStart=/usr/bin/docker run --name db -p 5432:5432 -p 18008:8008 db", "5432, 18008")]
    [InlineData("[X-Fleet-Container]\nImage=db\nPublishPort=18008:8008\nPublishPort=9000:9000", "5432, 18008")]
    public async Task The_port_of_CheckPrimary_is_closed_too(string program, string closed)
    {
        var filter = await StartAsync(_on);
        var unit = _units.Recognise("db.service", $"{program}\n[X-Fleet]\nPort=5432\nCheckPrimary=http://:8008/primary\n");

        await filter.CloseAsync("db.service", unit, _stop.Token);

        Assert.Matches($"set ports .*{{ {closed} }}", _nft.Table);
    }

    [Theory]
    [InlineData("[Service]\nExecStart=/bin/db", "6379, 7000, 26379")]
    [InlineData("[X-Fleet-Container]\nImage=db\nPublishPort=36379:26379\nPublishPort=7000:7000\nPublishPort=9:9", "6379, 7000, 36379")]
    public async Task Each_of_PrivatePorts_is_closed_too(string program, string closed)
    {
        var filter = await StartAsync(_on);
        var unit = _units.Recognise("db.service", $"{program}\n[X-Fleet]\nPort=6379\nPrivatePorts=26379 7000\n");

        await filter.CloseAsync("db.service", unit, _stop.Token);

        Assert.Matches($"set ports .*{{ {closed} }}", _nft.Table);
    }

    [Fact]
    public async Task Without_the_option_a_unit_needs_no_nft()
    {
        await CloseAsync(await StartAsync(PrivatePorts.Off), 5432);

        Assert.Equal(0, _nft.Calls);
    }

    [Fact]
    public async Task An_intact_table_costs_no_process_and_a_removed_one_comes_back()
    {
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 5432);
        var (table, calls) = (_nft.Table, _nft.Calls);

        await CloseAsync(filter, 5432);
        Assert.Equal(calls, _nft.Calls);

        _nft.Change(null);
        await CloseAsync(filter, 5432);
        Assert.Equal(table, _nft.Table);
    }

    [Fact]
    public async Task Ssh_the_ingress_and_the_daemons_stay_open_and_an_unloaded_unit_frees_its_port()
    {
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 6379);
        filter.Keep(_units.Current);
        foreach (int port in (int[])[22, 80, 443, 2380, 2381, 2382, 5432])
        {
            await CloseAsync(filter, port);
        }

        Assert.Matches("set ports .*{ 5432 }", _nft.Table);
    }

    [Fact]
    public async Task A_new_fleetd_restores_the_table_without_the_store_and_the_engine()
    {
        string text = TextOf("/usr/bin/docker run --name db -p 5432 pg", 5432);
        await _manager.LoadAsync("db.service", text, _stop.Token);
        _container = new("db", "running", Health: null, Restarts: 0, [new("0.0.0.0", 49153, 5432, "tcp")]);
        await (await StartAsync(_on)).CloseAsync("db.service", _units.Recognise("db.service", text), _stop.Token);
        string? table = _nft.Table;
        Assert.Matches("set ports .*{ 49153 }", table);
        _nft.Change(null);
        _container = null;

        _running.Add(NewFilter(NewWatch()).RunAsync(_stop.Token));

        await Eventually.IsTrueAsync(() => _nft.Table == table, "the table is not back");
    }

    [Fact]
    public async Task A_new_fleetd_keeps_the_port_of_a_container_closed_that_has_outlived_its_unit()
    {
        string text = TextOf("/usr/bin/docker run --name db -p 5432 pg", 5432);
        _container = new("db", "running", Health: null, Restarts: 0, [new("0.0.0.0", 49153, 5432, "tcp")]);
        var first = await StartAsync(_on);
        await first.CloseAsync("db.service", _units.Recognise("db.service", text), _stop.Token);
        first.Keep(_units.Current);

        await CloseAsync(await StartAsync(_on), 6379);

        Assert.Matches("set ports .*{ 6379, 49153 }", _nft.Table);
    }

    [Fact]
    public async Task An_unhealthy_container_with_another_port_for_IPv6_has_each_closed_in_its_family()
    {
        var unit = _units.Recognise("db.service", TextOf("/usr/bin/docker run --name db -p 5432 -p 81 pg", 5432));
        _container = new(
            "db", "running", "unhealthy", Restarts: 0,
            [new("::", 40000, 81, "tcp"), new("0.0.0.0", 40002, 5432, "tcp"), new("::", 40001, 5432, "tcp")]);

        await (await StartAsync(_on)).CloseAsync("db.service", unit, _stop.Token);

        Assert.Matches(@"ipv4 tcp dport { 40002 } goto callers\s+meta nfproto ipv6 tcp dport { 40001 } goto", _nft.Table);
        Assert.DoesNotMatch("set ports .*elements", _nft.Table);
    }

    [Fact]
    public async Task Without_the_option_a_new_fleetd_removes_the_table_of_a_saved_firewall()
    {
        _nft.Change("saved");

        _running.Add((await StartAsync(PrivatePorts.Off)).RunAsync(_stop.Token));

        await Eventually.IsTrueAsync(() => _nft.Table is null, "the table has stayed");
    }

    [Fact]
    public async Task The_table_follows_the_roster_and_goes_with_the_option()
    {
        _running.Add((await StartAsync(_on)).RunAsync(_stop.Token));

        await Store.WriteAsync(_other, _stop.Token);
        await Eventually.IsTrueAsync(() => Admits(_other), "the new machine is shut out");
        await Store.WriteAsync(_other with { State = HostState.Removed }, _stop.Token);
        await Eventually.IsTrueAsync(() => !Admits(_other), "the removed machine is admitted");
        await Store.WriteAsync(PrivatePorts.Off, _stop.Token);
        await Eventually.IsTrueAsync(() => _nft.Table is null && !FilterRecord.IsIn(_directory), "the table has stayed");

        bool Admits(Host host) => _nft.Table?.Contains(host.Address, StringComparison.Ordinal) == true;
    }

    [Fact]
    public void A_lost_setting_opens_the_ports_only_in_another_cluster()
    {
        var last = new FilterRecord(_own.Fingerprint, _on, [_other.Address], []);
        var joined = _own with { Key = "Yw==" };

        Assert.Same(last, FilterRecord.Follow(last, Roster.Open, _own));
        Assert.Equal(_on, FilterRecord.Follow(last, new([_own], isClosed: true), _own)?.Setting);
        Assert.Null(FilterRecord.Follow(last, new([joined], isClosed: true), joined));
    }

    [Theory]
    [InlineData("-p 5432", ":5432")]
    [InlineData("-p 10.0.0.1::5432", ":5432")]
    [InlineData("-p ${OTHER}:5432", ":5432")]
    [InlineData("-p 80:80 -dp 15432:5432/tcp", "15432:5432")]
    [InlineData("--publish=[::]:5432:80", "5432:80")]
    [InlineData("-p ${IP}:${PORT}:80", "5432:80")]
    [InlineData("-p %i:5432", "7001:5432")]
    [InlineData("$FLAGS", "5432: :5432")]
    [InlineData("--network host", "5432:")]
    public void The_own_command_of_a_container_tells_its_ports(string flags, string ports)
    {
        var unit = _units.Recognise("db@7001.service", TextOf($"/usr/bin/docker run {flags} pg", 5432));

        var ways = UnitPort.Of("db@7001.service", unit.Text!, unit.Application, unit.Service.EndpointPort);

        Assert.Equal(ports, string.Join(' ', ways.Select(port => $"{port.Outer}:{port.Inner}")));
    }

    [Fact]
    public void The_ports_of_sshd_come_from_its_files()
    {
        Directory.CreateDirectory($"{_directory}/sshd.d");
        File.WriteAllText($"{_directory}/sshd", "#Port 1\nPort 70000\nport 2200\nListenAddress fd00::2\nListenAddress [::]:2201\n");
        File.WriteAllText($"{_directory}/sshd.d/own.conf", "ListenAddress 10.0.0.1:2202");

        Assert.Equal([22, 2200, 2201, 2202], SshPorts.Read($"{_directory}/sshd").Order());
    }

    [Fact]
    public async Task No_unit_with_a_port_starts_before_the_setting_is_known()
    {
        var closing = CloseAsync(NewFilter(NewWatch()), 5432);

        await _time.PassAsync(TimeSpan.FromSeconds(5));

        Assert.Matches("has not read yet", (await Assert.ThrowsAsync<IOException>(() => closing)).Message);
    }

    [Fact]
    public async Task A_changed_table_comes_back_and_a_change_of_another_one_costs_one_listing()
    {
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 5432);
        var (table, calls) = (_nft.Table, _nft.Calls);

        _nft.Change(table);
        await CloseAsync(filter, 5432);
        await CloseAsync(filter, 5432);
        Assert.Equal(calls + 1, _nft.Calls);

        _nft.Change("without rules");
        await CloseAsync(filter, 5432);
        Assert.Equal(table, _nft.Table);
    }

    [Fact]
    public async Task A_failing_disk_keeps_no_unit_from_starting_and_the_table_is_saved_later()
    {
        var filter = await StartAsync(_on);
        Directory.Delete(_directory);
        await File.WriteAllTextAsync(_directory, "no directory", _stop.Token);

        await CloseAsync(filter, 5432);
        Assert.Matches("set ports .*{ 5432 }", _nft.Table);

        File.Delete(_directory);
        Directory.CreateDirectory(_directory);
        await CloseAsync(filter, 5432);
        Assert.True(FilterRecord.IsIn(_directory));
    }

    [Fact]
    public async Task Without_the_option_a_machine_says_at_once_that_it_could_not_filter()
    {
        _nft.Failure = "not supported";
        var filter = await StartAsync(PrivatePorts.Off);

        _running.Add(filter.RunAsync(_stop.Token));

        await Eventually.IsTrueAsync(() => filter.State.Error == "not supported", "the failure is not published");
    }

    [Fact]
    public async Task Without_an_ingress_port_80_is_closed_like_any_other()
    {
        _hasIngress = false;

        await CloseAsync(await StartAsync(_on), 80);

        Assert.Matches("set ports .*{ 80 }", _nft.Table);
    }

    [Fact]
    public async Task A_store_that_has_lost_the_setting_opens_no_new_port()
    {
        await CloseAsync(await StartAsync(_on), 5432);
        var emptied = new FakeKeys();
        await new RosterStore(emptied, _paths).WriteAsync(_own, _stop.Token);
        var watch = NewWatch();
        _running.Add(watch.RunAsync(emptied, _http, _paths, TimeProvider.System, _stop.Token));

        await CloseAsync(NewFilter(watch), 6379);

        Assert.Matches("set ports .*6379", _nft.Table);
    }

    [Fact]
    public async Task A_machine_that_leaves_removes_its_table_unless_nft_fails()
    {
        var filter = await StartAsync(_on);
        await CloseAsync(filter, 5432);

        _nft.Failure = "out of memory";
        await filter.StopAsync(_stop.Token);
        Assert.True(FilterRecord.IsIn(_directory));

        _nft.Failure = null;
        await filter.StopAsync(_stop.Token);
        Assert.Equal((null, false), (_nft.Table, FilterRecord.IsIn(_directory)));
    }

    private static string TextOf(string command, int port) => $"[Service]\nExecStart={command}\n\n[X-Fleet]\nPort={port}\n";

    private static RosterWatch NewWatch() => new(new("/fleet/", _own, IsClosed: true, []) { IsAddressLocal = true });

    private Task CloseAsync(PortFilter filter, int port) =>
        filter.CloseAsync($"u{port}.service", _units.Recognise($"u{port}.service", TextOf("/bin/db", port)), _stop.Token);

    private PortFilter NewFilter(RosterWatch watch)
    {
        var config = new FleetConfig { StateDirectory = _directory, Ingress = new() { IsEnabled = _hasIngress } };
        return new(config, watch, new(_manager, _units, _ => _container), _nft, _time, _log)
        {
            OnChanged = () => _changes++,
            FindAddressTowards = (_, _) => _source,
        };
    }

    private async Task<PortFilter> StartAsync(PrivatePorts setting)
    {
        await Store.WriteAsync(_own, _stop.Token);
        await Store.WriteAsync(setting, _stop.Token);
        var watch = NewWatch();
        _running.Add(watch.RunAsync(_keys, _http, _paths, TimeProvider.System, _stop.Token));
        return NewFilter(watch);
    }

    private sealed class FakeNft : INftables
    {
        private uint _generation;

        public string? Table { get; private set; }

        public string? Failure { get; set; }

        public string? Obstacle { get; set; }

        public Action? OnCall { get; set; }

        public int Calls { get; private set; }

        public void Change(string? table) => (Table, _generation) = (table, _generation + 1);

        public string? FindObstacle() => Obstacle;

        public uint ReadGeneration() => _generation;

        public Task<string> RunAsync(string script, bool isTrial, CancellationToken cancel)
        {
            Calls++;
            OnCall?.Invoke();
            if (Failure is not null)
            {
                throw new IOException(Failure);
            }

            if (script.StartsWith("list tables", StringComparison.Ordinal))
            {
                return Task.FromResult(Table is null ? "" : "table inet coreutil\n");
            }

            if (script.StartsWith("list", StringComparison.Ordinal))
            {
                return Task.FromResult(Table ?? throw new IOException("No such file or directory"));
            }

            if (!isTrial)
            {
                Change(script == FilterTable.RemovalOf("coreutil") ? null : script);
            }

            return Task.FromResult("");
        }
    }
}
