using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Server;

namespace Coreutil.Tests.Cluster.Entry;

// docs/reference/private-ports.md. The test publishes the machine's state, so no kernel gets a table.
public sealed class PortSwitchTests : IAsyncLifetime
{
    private static readonly PrivatePorts _on = new(IsOn: true, "");

    private readonly LoneMember _etcd = new();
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
        Assert.Matches("^warning: .*no nft", _reports[0]);
    }

    [Fact]
    public Task A_narrower_network_counts_only_when_the_machine_has_applied_it() =>
        ExpectWaitAsync(_on with { Allowed = "10.0.0.0/8" }, _on with { Allowed = "10.1.0.0/16" });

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

    private Task ApplyAsync(PrivatePorts wanted)
    {
        var time = new SteppedTime();
        var command = new PortSwitch(new(Files, _etcd.Url, _etcd.Url, "setup"), new(wanted.IsOn, wanted.Allowed), _reports.Add, time);
        return time.PassUntilAsync(command.ApplyAsync(Cancel), TimeSpan.FromSeconds(5));
    }
}
