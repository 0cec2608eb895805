using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Journals;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Tests.Applets.Fleetctl;

// fleetctl(1), "Machines".
public sealed class MachineNameTests
{
    private const string Service = "[Service]\nExecStart=/bin/sleep 1000\n";
    private readonly FakeFleetApi _api = new() { HostName = "n1" };
    private readonly Screen _screen = new();

    public MachineNameTests()
    {
        _api.Add("a.service", "launched", Service);
        _api.OtherMachines.Add(new("m2", "192.0.2.8", MachineState.NoMetadata) { Name = "n2" });
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private AppletContext Terminal => _screen.Context with { OutTerminal = new(200, HasColour: false) };

    private string Words => string.Join(' ', _screen.Output.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries));

    [Theory]
    [InlineData(true, true, "UNIT MACHINE HOST SUB\na.service c9f1a2b3.../192.0.2.7 n1 running\n")]
    [InlineData(true, false, "UNIT MACHINE SUB\na.service c9f1a2b3.../192.0.2.7 running\n")]
    [InlineData(false, true, "UNIT MACHINE SUB\na.service c9f1a2b3.../192.0.2.7 running\n")]
    public async Task Only_a_terminal_without_chosen_fields_gets_the_host(bool isTerminal, bool isDefault, string expected)
    {
        var request = new ListCommand.Request("unit,machine,sub", IsFull: false, HasNoLegend: false) { HasDefaultFields = isDefault };

        await ListUnitsCommand.RunAsync(_api, isTerminal ? Terminal : _screen.Context, request, Cancel);

        Assert.Equal(expected, Words);
    }

    [Fact]
    public async Task A_lost_machine_is_listed_with_its_name()
    {
        _api.Absences = new([new("m9", "192.0.2.9", null, "n9")], []);
        var request = new ListCommand.Request("host", IsFull: true, HasNoLegend: false) { IsAll = true, IsJson = true };

        await ListMachinesCommand.RunAsync(_api, _screen.Context, request, Cancel);

        Assert.Equal("""[{"host":"n1"},{"host":"n2"},{"host":"n9"}]""" + "\n", _screen.Output);
    }

    [Theory]
    [InlineData(true, "m1 10.0.0.1 n1 up", "a.service n1 stop by ann@n2", "a.service m2 failed")]
    [InlineData(false, "m1 10.0.0.1 up", "a.service m1 stop by ann@n2", "a.service m2 failed")]
    public async Task The_overview_names_hosts_on_a_terminal_unless_they_share_a_name(bool isTerminal, params string[] lines)
    {
        var first = new MachineRow("m1", "10.0.0.1", MachineRow.Up, 0, 0, "", null, "n1");
        _api.Overview = new(
            [first, first with { Id = "m2", Name = "twin" }, first with { Id = "m3", Name = "twin" }],
            [],
            [new(default, "a.service", "m2", "failed"), new(default, "a.service", "m1", "stop", "ann@n2")]);

        await StatusOverview.PrintAsync(_api, isTerminal ? Terminal : _screen.Context, isJson: false, Cancel);

        Assert.All(lines, line => Assert.Contains(line, Words, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("192.0.2.9")]
    [InlineData("n9")]
    [InlineData("n1")] // the host was installed again
    public async Task A_lost_machine_is_forgotten_by_its_address_or_name(string word)
    {
        _api.Absences = new([new("m9", "192.0.2.9", null, word == "n1" ? "n1" : "n9")], []);

        Assert.Equal(0, await ForgetMachineCommand.RunAsync(_api, _screen.Context, [word], Cancel));
        Assert.Equal("Forgot machine m9\n", _screen.Output);
    }

    [Fact]
    public async Task The_units_of_a_forgotten_machine_are_not_lost()
    {
        _api.Lost.Add(new("a.service", "m9", "00", "loaded", "active", "running"));

        await ListUnitsCommand.RunAsync(_api, _screen.Context, new("unit,active", false, true) { IsAll = true }, Cancel);

        Assert.Equal("a.service\tactive\n", _screen.Output);
    }

    [Theory]
    [InlineData("n1")]
    [InlineData("192.0.2.7")]
    [InlineData("c9f1")]
    public async Task Status_journal_and_logs_take_any_name_of_a_machine(string machine)
    {
        _api.Lost.Add(new("a.service", "m2", "00", "loaded", "active", "running"));

        await StatusCommand.RunAsync(_api, _screen.Context, new(["a"], machine), (_, _, _) => Task.FromResult(7), Cancel);
        await JournalCommand.RunAsync(_api, _screen.Context, new(["a"], 1, Machine: machine), (_, _, _) => Task.FromResult(7), Cancel);
        await new UnitLogs(_api, _screen.Context, ["a"], machine).PrintAsync(new(1), Cancel);

        Assert.Equal("a.service runs\na.service says 1\na.service c9f1a2b3... | a.service says 1\n", _screen.Output);
    }

    [Fact]
    public async Task An_unknown_machine_is_named_as_the_cause()
    {
        var logs = new UnitLogs(_api, _screen.Context, ["a"], "n7");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => logs.PrintAsync(new(1), Cancel));

        Assert.StartsWith("no machine has the ID, address or name n7", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, "n2", "", "192.0.2.8", "")]
    [InlineData(null, "192.0.2.8", "", "192.0.2.8", "")]
    [InlineData("n2", null, "n2.service", "192.0.2.8", "")]
    [InlineData(null, "n2", "n2.service", "192.0.2.7", "Using the machine of n2.service. For the host n2, use -m.\n")]
    public async Task Ssh_takes_a_host_name_unless_a_unit_has_it(string? machine, string? word, string unit, string address, string warning)
    {
        if (unit.Length > 0)
        {
            _api.Add(unit, "launched", Service);
        }

        var request = new SshCommand.Request(machine, null, word is null ? [] : [word], 22, false);

        Assert.Equal((address, null), await SshCommand.FindAddressAsync(_api, request, _screen.Context.Error, Cancel));
        Assert.Equal(warning, _screen.Error);
    }
}
