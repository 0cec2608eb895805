using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Agent;

// Which port a unit gets, and that it is closed first: docs/reference/private-ports.md.
public sealed class UnitPortsTests : IAsyncDisposable
{
    private const string Unit = "a.service";
    private const string Automatic = $"{FakeMachine.Text}\n[X-Fleet]\nPort=auto\n";
    private readonly FakeMachine _machine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public void A_port_on_which_another_program_listens_is_not_chosen()
    {
        int first = Choose();
        using var other = new TcpListener(IPAddress.Loopback, first);
        other.Start();

        Assert.NotEqual(first, Choose());
    }

    [Fact]
    public void The_port_of_a_stopped_unit_is_not_chosen()
    {
        int first = Choose();
        _machine.Units.Add("b.service", $"[X-Fleet]\nPort={first}\n");

        Assert.NotEqual(first, Choose());
    }

    [Fact]
    public void The_port_of_a_load_that_is_under_way_is_not_chosen()
    {
        var ports = new UnitPorts(_machine.Units, FakeMachine.Id);

        Assert.NotEqual(ports.Choose(Unit, Automatic), ports.Choose(Unit, Automatic));
    }

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.1")]
    [InlineData("node.test", null)]
    public void An_engine_can_publish_on_an_address_but_not_on_a_name(string host, string? expected) =>
        Assert.Equal(expected, UnitPorts.FindPublishable(host));

    [Theory]
    [InlineData(0, "Load")]
    [InlineData(1, "Start")]
    public async Task A_unit_is_neither_loaded_nor_started_with_an_open_port(int successes, string refused)
    {
        var agent = _machine.NewAgent(filter: new FailingFilter(successes));
        var desired = await _machine.ScheduleAsync(Unit, Automatic);
        await _machine.Registry.WriteAssignmentAsync(FakeMachine.Id, new(IsStandby: false, [desired]), Cancel);
        _machine.FollowEngine(RegistryLayout.Native);

        _machine.Run(_machine.Watch.RunAsync);
        _machine.Run(agent.RunAsync);

        await Eventually.IsTrueAsync(() => agent.LastFailureOf(Unit) is not null, "the open port is not reported");
        Assert.Matches("the port is open", agent.LastFailureOf(Unit));
        Assert.DoesNotContain($"{refused} {Unit}", _machine.Manager.Calls);
    }

    /// <summary>The machine's ID is that of no other test, so the search begins at a port of its own.</summary>
    private int Choose() => new UnitPorts(_machine.Units, _machine.PathOf("id")).Choose(Unit, Automatic)!.Value;

    private sealed class FailingFilter(int successes) : IPortFilter
    {
        public Task CloseAsync(string name, LocalUnit unit, CancellationToken cancel) =>
            successes-- > 0 ? Task.CompletedTask : throw new IOException("the port is open");

        public void Keep(ImmutableSortedDictionary<string, LocalUnit> units)
        {
        }
    }
}
