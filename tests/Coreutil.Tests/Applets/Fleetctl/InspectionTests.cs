using System.Text.RegularExpressions;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Machines;
using Coreutil.Fleetctl.Inspection;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Tests.Applets.Fleetctl;

// The commands exec and top of fleetctl(1).
public sealed class InspectionTests
{
    private readonly FakeFleetApi _api = new();

    [Fact]
    public async Task A_template_stands_for_a_healthy_instance()
    {
        _api.Lost.Add(new("web@1.service", "m1", "", "loaded", "failed", "failed"));
        _api.Lost.Add(new("web@2.service", "m1", "", "loaded", "active", "running") { Trouble = "fails its check" });
        _api.Lost.Add(new("web@3.service", "m1", "", "loaded", "active", "running"));

        Assert.Equal("web@3.service", (await FindAsync("web@")).Name);
    }

    [Theory]
    [InlineData("web", "shop-web@.service")]
    [InlineData("web@2", "shop-web@2.service")]
    [InlineData("mail", "shop-mail.service")]
    public void A_short_name_means_one_service_of_the_application(string word, string service)
    {
        string[] units = ["shop-mail.service", "shop-mail.timer", "shop-web@.service", "shop-web@1.service", "shop-web@2.service"];

        Assert.Equal(service, UnitLocator.FindService(new("shop", [.. units]), word));
    }

    [Theory]
    [InlineData("typo", 0, "unit typo.service does not exist")]
    [InlineData("all", 0, "it is on no machine")]
    [InlineData("all", 2, "it is on 2 machines: name one with --machine")]
    public async Task A_command_needs_one_place(string unit, int machines, string reason)
    {
        _api.Add("all.service", "inactive", "[X-Fleet]\nGlobal=true\n");
        _api.Lost.AddRange(Enumerable.Range(1, machines).Select(id => new UnitStateEntry("all.service", $"m{id}", "", "", "active", "")));

        Assert.Equal(reason, (await Assert.ThrowsAsync<FleetApiException>(() => FindAsync(unit))).Message);
    }

    [Theory]
    [InlineData("cpu", "c m1 - 150.0% 1.0M\nb m1 - 0.2% 2.0G\na m1 - - -\n")]
    [InlineData("memory", "b m1 - 0.2% 2.0G\nc m1 - 150.0% 1.0M\na m1 - - -\n")]
    [InlineData("name", "a m1 - - -\nb m1 - 0.2% 2.0G\nc m1 - 150.0% 1.0M\n")]
    public void A_unit_has_its_share_of_one_core_and_a_machine_that_of_all(string order, string units)
    {
        UnitUsage[] measured = [new("b", 0.002, 2L << 30), new("a", Error: "why"), new("c", 1.5, 1 << 20)];
        var tables = new UsageTables([new("m1", [.. measured], 2, 4, 3L << 30, 8L << 30)], []);

        Assert.Equal(
            $"MACHINE HOST CPU CORES MEMORY TOTAL\nm1 - 50.0% 4 3.0G 8.0G\n\nUNIT MACHINE HOST CPU MEMORY\n{units}",
            Regex.Replace(tables.Format(order, terminal: null), "\t+", " "));
        Assert.Equal(["Unable to measure a on m1: why"], tables.ListGaps());
    }

    [Theory]
    [InlineData("web@1")]
    [InlineData("db@")]
    public async Task A_command_reaches_neither_a_stale_copy_nor_another_service(string unit)
    {
        _api.ActiveState = "activating";
        _api.Add("web@1.service", "launched", "[Unit]\nDescription=web\n");
        _api.Add("db@1.service", "launched", "[Unit]\nDescription=db\n");
        _api.Lost.Add(new("web@1.service", "lost", "", "loaded", "active", "running"));

        Assert.Equal(FakeFleetApi.MachineId, (await FindAsync(unit)).MachineId);
    }

    [Fact]
    public void A_pattern_for_two_services_chooses_neither() =>
        Assert.Throws<FleetApiException>(() => UnitLocator.FindService(new("shop", ["shop-db.service", "shop-web.service"]), "*"));

    [Theory]
    [InlineData("top", 1, "db.service web@1.service", "Unable to measure machine m2")]
    [InlineData("top --machine c9f1 -o json", 0, "db.service web@1.service", "^$")]
    [InlineData("top web@", 0, "web@1.service", "^$")]
    [InlineData("top typo", 1, "", "does not exist")]
    [InlineData("top --machine m2 web@", 1, "", "no selected machine has these units")]
    [InlineData("top web@1", 0, "web@1.service", "^$")]
    public async Task Top_shows_the_selected_units_and_fails_if_their_machine_is_silent(string line, int code, string units, string error)
    {
        var screen = new Screen();
        _api.Add("web@1.service", "launched", "[Unit]\nDescription=web\n");
        _api.OtherMachines.Add(new("m2", "192.0.2.8", MachineState.NoMetadata));
        _api.Usages.Add(new(FakeFleetApi.MachineId, [new("db.service"), new("web@1.service")]));
        _api.Usages.Add(new("m2", [], Error: "is silent"));

        Assert.Equal(code, await _api.TypeAsync(line, screen.Context, TestContext.Current.CancellationToken));

        Assert.Equal(units, string.Join(' ', Regex.Matches(screen.Output, @"[\w@]+\.service").Select(match => match.Value)));
        Assert.Matches(error, screen.Error);
    }

    private Task<UnitStateEntry> FindAsync(string unit) =>
        UnitLocator.FindTargetAsync(_api, unit, MachineFilter.All, TestContext.Current.CancellationToken);
}
