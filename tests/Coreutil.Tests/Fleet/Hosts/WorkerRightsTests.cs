using System.Collections.Immutable;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Hosts;

// docs/reference/security.md, "Workers". The worker is w. It has own.service, has had old.service, and other.service is on m.
public sealed class WorkerRightsTests
{
    private const string GlobalText = "[X-Fleet]\nGlobal=true\n";
    private static readonly RegistryKeys _paths = new("/fleet");
    private static readonly Host _worker = new("w", "10.0.0.4", 2379, "", IsWorker: true, SecretKeyId: "k");
    private static readonly MachineState _machine =
        new() { Id = "w", IsNative = true, Instance = "i", IsEngineDisabled = true, SecretKeyId = "k" };
    private static readonly StoredUnit _global = new(UnitText.HashOf(GlobalText), GlobalText);

    private static readonly Dictionary<string, string> _store = new()
    {
        ["/fleet/x-revoked/present"] = "",
        [_paths.Target("own.service")] = "w",
        [_paths.Target("old.service")] = "m",
        [_paths.State("old.service", "w")] = "{}",
        [_paths.Target("other.service")] = "m",
        [_paths.LegacyState("other.service")] = "{}",
        [_paths.JobObject("all.service")] = RegistryJson.WriteJobObject("all.service", JobVersion.Of(_global.Hash)),
        [_paths.PreviewHolder("earlier", "w")] = "",
        [_paths.Assignment("w")] = RegistryJson.WriteAssignment(
            new(IsStandby: false, [new("own.service", _global.Hash, TargetState.Launched)])
            {
                Previews = ImmutableDictionary<string, string>.Empty.Add("own.service", "own"),
            }),
        [_paths.Unit(_global.Hash)] = RegistryJson.WriteUnit(_global),
    };

    [Theory]
    [InlineData("states/own.service/w", "{}", true)]
    [InlineData("states/all.service/w", "{}", true)]
    [InlineData("states/old.service/w", "{}", true)]
    [InlineData("states/other.service/w", null, true)]
    [InlineData("states/other.service/w", "{}", false)]
    [InlineData("states/own.service/m", "{}", false)]
    [InlineData("states/own.service/m", null, false)]
    [InlineData("states/own.service/w/below", "{}", false)]
    [InlineData("state/other.service", null, false)]
    [InlineData("job/own.service/job-state", "w", true)]
    [InlineData("job/own.service/job-state", "m", false)]
    [InlineData("job/other.service/job-state", "w", false)]
    [InlineData("job/other.service/job-state", null, false)]
    [InlineData("job/own.service/x-runs", "{}", true)]
    [InlineData("job/old.service/x-runs", "{}", true)]
    [InlineData("job/own.service/x-runs", null, false)]
    [InlineData("job/other.service/x-runs", "{}", false)]
    [InlineData("job/own.service/object", "{}", false)]
    [InlineData("job/own.service/target-state", "launched", false)]
    [InlineData("job/other.service/target", "w", false)]
    [InlineData("machines/w/x-api", "https://10.0.0.4:2382", true)]
    [InlineData("machines/w/x-api", "https://10.0.0.1:2382/fleet/v1/x-units/db.service/stop?", false)]
    [InlineData("machines/w/metadata/role", "db", false)]
    [InlineData("machines/m/x-gone", "true", false)]
    [InlineData("machines/m/object", null, false)]
    [InlineData("x-supplies/own.service/w", "{}", true)]
    [InlineData("x-supplies/own.service/m", "{}", false)]
    [InlineData("x-previews/own/holders/w", "", true)]
    [InlineData("x-previews/own/holders/m", "", false)]
    [InlineData("x-previews/earlier/holders/w", "the disk is busy", true)]
    [InlineData("x-previews/other/holders/w", "", false)]
    [InlineData("x-apps/shop", "{}", false)]
    [InlineData("job/own.service/x-unit", "{}", false)]
    [InlineData("x-baselines/w", "{}", true)]
    [InlineData("x-baselines/m", "{}", false)]
    [InlineData("x-registry/setup-turn", "10.0.0.2", false)]
    [InlineData("x-departed/own.service", """{"machineID":"w"}""", true)]
    [InlineData("x-departed/own.service", """{"machineID":"m"}""", false)]
    [InlineData("x-departed/own.service,w", """{"machineID":"w"}""", true)]
    [InlineData("x-revoked/1a", "", true)]
    [InlineData("x-revoked/1a", null, false)]
    [InlineData("x-departed/own.service,m", """{"machineID":"w"}""", false)]
    [InlineData("x-departed/own.service", null, false)]
    [InlineData("x-forced-stops/own.service,w", """{"unit":"own.service","machine":"w","time":"2027-01-01","setting":""}""", true)]
    [InlineData("x-forced-stops/own.service,w", """{"unit":"own.service","machine":"m","time":"2027-01-01","setting":""}""", false)]
    [InlineData("x-forced-stops/own.service,m", """{"unit":"own.service","machine":"w","time":"2027-01-01","setting":""}""", false)]
    [InlineData("x-forced-stops/other.service,w", """{"unit":"other.service","machine":"w","time":"2027-01-01","setting":""}""", false)]
    [InlineData("x-revoked/present", "", false)]
    [InlineData("x-assigned/w", "{}", false)]
    [InlineData("x-drained/w", null, false)]
    [InlineData("x-given/w/password", null, false)]
    [InlineData("x-roster/workers/w", "{}", false)]
    public void A_worker_writes_only_what_its_agent_reports(string key, string? value, bool isAllowed) =>
        Assert.Equal(isAllowed, MayWrite(key, value));

    [Theory]
    [InlineData("10.0.0.4:8080", true)]
    [InlineData("10.0.0.1:2379", false)]
    [InlineData("localhost:2379", false)]
    public void A_worker_publishes_endpoints_only_on_its_own_address(string endpoint, bool isAllowed)
    {
        var state = new PublishedState("own.service", "w", Coreutil.Units.UnitState.NotFound, "hash") { Endpoint = endpoint };
        var withdrawn = state with { Endpoint = null, Withdrawal = new(endpoint, default, TimeSpan.Zero) };

        Assert.Equal(isAllowed, MayWrite("states/own.service/w", RegistryJson.WriteState(state)));
        Assert.Equal(isAllowed, MayWrite("states/own.service/w", RegistryJson.WriteState(withdrawn)));
    }

    [Fact]
    public void A_worker_clears_a_launch_only_if_it_is_its_own() => Assert.True(MayWrite("job/other.service/job-state", null, "w"));

    [Fact]
    public void A_worker_cannot_register_in_a_way_that_changes_the_cluster()
    {
        Assert.True(MayWrite("machines/w/object", RegistryJson.WriteMachine(_machine)));
        Assert.False(MayWrite("machines/w/object", RegistryJson.WriteMachine(_machine with { SecretKeyId = "other" })));
        Assert.False(MayWrite("machines/w/object", RegistryJson.WriteMachine(_machine with { IsEngineDisabled = false })));
        Assert.False(MayWrite("machines/w/object", """{"ID":"w","Capabilities":{"DISABLE_ENGINE":true},"x-secret-key":"k"}"""));
    }

    private static bool MayWrite(string key, string? value, string prevValue = "") =>
        new WorkerRights(_worker, _paths, _store.GetValueOrDefault).MayWrite($"/fleet/{key}", value, prevValue);
}
