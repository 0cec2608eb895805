using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Commands;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class ScaleTests
{
    private const string Service = "[Service]\nExecStart=/bin/sleep 1000\n";
    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("", 2, "1 2")]
    [InlineData("1 3", 4, "1 2 3 4")]
    [InlineData("8080 8081", 3, "8080 8081 8082")]
    [InlineData("1 2 10", 2, "1 2")]
    [InlineData("1=loaded 2", 2, "1 2")]
    [InlineData("1=loaded 2", 1, "2")]
    [InlineData("1=failed 2", 1, "2")]
    [InlineData("1 -2 03 99999999999 blue", 0, "-2 03 99999999999 blue")]
    [InlineData("blue", 1, "1 blue")]
    public async Task Scale_counts_only_numbers_and_keeps_running_instances(string before, int count, string after)
    {
        string[] foreign = ["web@.service", "web@7.timer", "web2@7.service", "web.service"];
        Array.ForEach(foreign, name => _api.Add(name, "inactive", Service));
        foreach (string[] parts in before.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(word => word.Split('=')))
        {
            _api.Add($"web@{parts[0]}.service", parts is [_, "loaded"] ? "loaded" : "launched", Service);
        }

        _api.FindActiveState = unit => before.Contains($"{UnitName.Instance(unit.Name)}=", StringComparison.Ordinal) ? "failed" : "active";

        Assert.Equal(0, await ScaleAsync($"web {count}"));
        var launched = _api.Units.Values.ToLookup(unit => unit.DesiredState == "launched", unit => unit.Name);
        Assert.Equal(after, string.Join(' ', launched[true].Select(UnitName.Instance)));
        Assert.Equal(foreign.Order(StringComparer.Ordinal), launched[false]);
    }

    [Theory]
    [InlineData("web")]
    [InlineData("web -1")]
    [InlineData("web +1")]
    [InlineData("web 1001")]
    [InlineData("web@1 2")]
    [InlineData("w* 0")]
    public async Task Scale_takes_one_template_and_one_number(string words) => Assert.Equal(2, await ScaleAsync(words));

    [Fact]
    public async Task A_dry_run_or_a_missing_template_changes_nothing()
    {
        _api.Add("web@1.service", "loaded", Service);
        _api.Add("web@2.service", "loaded", Service);

        await Assert.ThrowsAsync<FleetApiException>(() => ScaleAsync("web 0"));
        await Assert.ThrowsAsync<FleetApiException>(() => ScaleAsync("web 3"));
        Assert.Equal(0, await ScaleAsync("web@.service 1", isDryRun: true));
        Assert.Equal(("Would destroy web@2.service\nWould start web@1.service\n", 2, 0), (_screen.Output, _api.Units.Count, _api.Written.Count));
    }

    [Fact]
    public async Task A_changed_template_is_named_once_with_the_command_that_replaces_it()
    {
        string directory = Directory.CreateTempSubdirectory("scale").FullName;
        await File.WriteAllTextAsync($"{directory}/web@.service", $"{Service}Nice=1\n", Cancel);
        _api.Add("web@1.service", "launched", Service);
        _api.Add("web@2.service", "launched", Service);

        await ScaleAsync($"{directory}/web 2");

        Directory.Delete(directory, recursive: true);
        Assert.Equal(
            "WARNING: Unit web@1.service in registry differs from local unit file web@.service. "
            + $"Use 'fleetctl deploy {directory}/web@.service' to replace it.\n",
            _screen.Error);
    }

    [Fact]
    public async Task An_instance_whose_machine_is_lost_goes_before_one_that_runs()
    {
        _api.Stuck.Add("web@1.service");
        _api.Add("web@1.service", "launched", Service);
        _api.Add("web@2.service", "launched", Service);
        _api.Lost.Add(new("web@1.service", "lost", "", "loaded", "active", "running"));

        await ScaleAsync("web 1");

        Assert.Equal(["web@2.service"], _api.Units.Keys);
    }

    private Task<int> ScaleAsync(string words, bool isDryRun = false) =>
        ScaleCommand.RunAsync(_api, _screen.Context, new(words.Split(' '), new(0, IsNotWaiting: true), isDryRun), Cancel).Soon();
}
