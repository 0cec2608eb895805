using System.Net;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Server;

namespace Coreutil.Tests.Cluster.Entry;

// docs/reference/private-ports.md. The test publishes the machine's state, so no kernel gets a table.
public sealed class PortSwitchTests : IAsyncLifetime
{
    private static readonly PrivatePorts _on = new(IsOn: true, "");
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(5);

    private readonly LoneMember _etcd = new();
    private readonly SteppedTime _time = new();
    private readonly RegistryKeys _paths = new("/fleet/");
    private readonly List<string> _reports = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private ClusterDirectory Files => new(_etcd.Root);

    private RosterStore Store => new(_etcd.Keys, _paths);

    public async ValueTask InitializeAsync()
    {
        var own = new Host("a", "127.0.0.1", _etcd.Url.Port, "YQ==");
        Directory.CreateDirectory(Files.Location);
        await File.WriteAllTextAsync(Files.RosterPath, new RosterFile("/fleet/", own, IsClosed: true, []).ToJson(), Cancel);
        await _etcd.StartAsync();
        await Store.WriteAsync(own, Cancel);
    }

    public ValueTask DisposeAsync() => _etcd.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task The_command_succeeds_only_when_the_machine_has_switched(bool isOn) =>
        ExpectWaitAsync(_on with { IsOn = !isOn }, _on with { IsOn = isOn });

    [Fact]
    public async Task A_machine_that_cannot_filter_prevents_only_the_step_from_off_to_on()
    {
        await PublishAsync(new(Error: "no nft"));
        Assert.Matches("stay open: .*no nft", (await Assert.ThrowsAsync<JoinException>(() => ApplyAsync(_on))).Message);
        Assert.Null((await Store.ReadAsync(Cancel)).PrivatePorts);

        await Store.WriteAsync(_on, Cancel);
        await ApplyAsync(_on);
        Assert.Matches("^note: .*no nft", _reports[0]);
    }

    [Fact]
    public Task A_narrower_network_counts_only_when_the_machine_has_applied_it() =>
        ExpectWaitAsync(_on with { Allowed = "10.0.0.0/8" }, _on with { Allowed = "10.1.0.0/16" });

    [Theory]
    [InlineData(true, null, true, "10.0.0.0/8", true)]
    [InlineData(false, null, false, "10.0.0.0/8", false)]
    [InlineData(null, "", false, "", true)]
    public async Task One_option_keeps_the_value_of_the_other(bool? isOn, string? allowed, bool endsOn, string networks, bool isChange)
    {
        var wanted = new PrivatePorts(endsOn, networks);
        await Store.WriteAsync(new PrivatePorts(IsOn: false, "10.0.0.0/8"), Cancel);
        await PublishAsync(new(Applied: wanted.Mark));

        Assert.Equal(isChange, await CommandOf(new(isOn, allowed)).ApplyAsync(Cancel).Soon());

        Assert.Equal(wanted, (await Store.ReadAsync(Cancel)).PrivatePorts);
    }

    [Theory]
    [InlineData("10.0.0.1", null, true)]
    [InlineData("10.0.0.1", false, false)]
    [InlineData("127.0.0.1", null, null)]
    [InlineData("::1", null, null)]
    public void A_new_node_closes_its_ports_unless_its_address_is_loopback(string address, bool? option, bool? isOn) =>
        Assert.Equal(isOn, FirstPorts.OfNode(new(option, Allowed: null), IPAddress.Parse(address))?.IsOn);

    [Fact]
    public async Task A_list_of_networks_is_no_choice_of_open_ports()
    {
        var refusal = await Assert.ThrowsAsync<JoinException>(() => CommandOf(new(IsOn: null, "10.0.0.9")).ApplyAsync(Cancel));
        await CommandOf(new(IsOn: null, "")).ApplyAsync(Cancel).Soon();

        Assert.Matches("shuts nobody out: add --private-ports", refusal.Message);
        Assert.Null((await Store.ReadAsync(Cancel)).PrivatePorts);
    }

    [Fact]
    public async Task A_named_network_joins_the_earlier_ones()
    {
        Assert.True(await NameAsync("203.0.113.0/24"));
        Assert.True(await NameAsync("2001:db8::/32"));
        Assert.False(await NameAsync("203.0.113.0/24"));

        var roster = await Store.ReadAsync(Cancel);
        Assert.Equal(("203.0.113.0/24,2001:db8::/32", null), (roster.Networks.Named, roster.PrivatePorts));

        Task<bool> NameAsync(string network) => CommandOf(new() { Networks = network }).NameNetworksAsync(Cancel);
    }

    [Fact]
    public async Task The_early_check_minds_other_machines_but_not_the_own_daemons()
    {
        await CheckAsync();

        await Store.WriteAsync(new Host("b", "127.0.0.2", _etcd.Url.Port, "Yg=="), Cancel);
        Assert.Matches("127.0.0.2 does not answer", (await Assert.ThrowsAsync<JoinException>(CheckAsync)).Message);

        await _etcd.StopAsync();
        await CheckAsync();

        Task CheckAsync() => _time.PassUntilAsync(CommandOf(new(IsOn: true, null)).CheckOthersAsync(Cancel), _retry);
    }

    [Fact]
    public async Task A_node_tries_again_until_all_machines_can_filter_and_does_not_end_then()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var running = CommandOf(new(IsOn: true, null)).RunAsync(stop.Token);
        await _time.PassUntilAsync(Eventually.IsTrueAsync(() => _reports.Count > 0, "no warning"), _retry);

        await PublishAsync(new(Applied: _on.Mark));
        await _time.PassUntilAsync(Eventually.IsTrueAsync(() => _reports.Count > 1, "no result"), _retry);

        await stop.CancelAsync();
        await running.EndAsync();
        Assert.Equal((true, $"{_on}"), (running.IsCanceled, _reports[1]));
    }

    [Fact]
    public async Task A_new_network_does_not_open_the_ports()
    {
        var wanted = _on with { Allowed = "10.0.0.0/8" };
        await Store.WriteAsync(_on, Cancel);
        await PublishAsync(new(Applied: wanted.Mark));

        await _time.PassUntilAsync(CommandOf(new(IsOn: null, wanted.Allowed)).ApplyAsync(Cancel), _retry);

        Assert.Equal([$"{wanted}"], _reports);
    }

    [Fact]
    public async Task A_machine_that_is_down_lets_the_ports_stay_open_but_not_be_closed()
    {
        Assert.False(await CommandOf(new(IsOn: false, null)).ApplyAsync(Cancel).Soon());

        Assert.Matches("stay open: .*does not answer", (await Assert.ThrowsAsync<JoinException>(() => ApplyAsync(_on))).Message);
    }

    [Fact]
    public async Task A_machine_behind_a_router_needs_only_one_of_the_networks_that_the_command_allows()
    {
        var wanted = _on with { Allowed = "10.1.0.0/16,10.2.0.0/16" };
        await PublishAsync(new(Applied: wanted.Mark, Source: "10.2.0.1"));

        await ApplyAsync(wanted);

        Assert.Equal([$"{wanted}"], _reports);
    }

    [Fact]
    public async Task A_machine_has_a_moment_to_notice_that_nft_was_installed()
    {
        await PublishAsync(new(Error: "no nft"));
        var command = CommandOf(new(IsOn: true, null)).ApplyAsync(Cancel);
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(500));

        await PublishAsync(new(Applied: _on.Mark));
        await _time.PassUntilAsync(command, _retry);

        Assert.True(await command);
    }

    [Fact]
    public async Task A_machine_whose_fleetd_is_ending_is_named_and_not_awaited()
    {
        var ending = new MachineState { Id = "a", IsNative = true, PortFilter = new(), LeavesWith = [] };
        await _etcd.SetAsync(_paths.MachineObject("a"), RegistryJson.WriteMachine(ending));
        await Store.WriteAsync(_on, Cancel);

        await ApplyAsync(_on);

        Assert.Matches("^note: .*does not answer", _reports[0]);
    }

    [Fact]
    public async Task A_node_outlasts_an_outage_of_the_store_and_tells_it_once()
    {
        await _etcd.StopAsync();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);

        var running = CommandOf(new(IsOn: true, null)).RunAsync(stop.Token);
        await _time.PassAsync(_retry);
        await _time.UntilAwaitedAsync(_retry);
        await stop.CancelAsync();
        await running.EndAsync();

        Assert.Single(_reports);
    }

    private async Task ExpectWaitAsync(PrivatePorts present, PrivatePorts wanted)
    {
        await Store.WriteAsync(present, Cancel);
        await PublishAsync(new(Applied: present.Mark));
        Assert.Matches("has not applied", (await Assert.ThrowsAsync<JoinException>(() => ApplyAsync(wanted))).Message);

        await PublishAsync(new(Applied: wanted.Mark));
        await ApplyAsync(wanted);
        Assert.Equal([$"{wanted}"], _reports);
    }

    private Task PublishAsync(PortFilterState filter) =>
        _etcd.SetAsync(_paths.MachineObject("a"), RegistryJson.WriteMachine(new() { Id = "a", IsNative = true, PortFilter = filter }));

    private Task ApplyAsync(PrivatePorts wanted) =>
        _time.PassUntilAsync(CommandOf(new(wanted.IsOn, wanted.Allowed)).ApplyAsync(Cancel), _retry);

    private PortSwitch CommandOf(PortChoices choices) => new(new(Files, _etcd.Url, _etcd.Url, "setup"), choices, _reports.Add, _time);
}
