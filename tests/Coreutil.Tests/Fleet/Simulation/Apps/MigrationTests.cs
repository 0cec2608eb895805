using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Releases;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using Coreutil.Tests.Shared.Users;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/internals/data-model.md, "The migration". The fleet begins with a machine of the previous release, and so with its records.
public sealed class MigrationTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public MigrationTests()
    {
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.RunPreviewLoop()));
        _fleet.Do(_fleet.User.RevertMigrationAsync);
        Install(PreviousRelease.Version);
        _fleet.Do(cancel => _fleet.Store.DeleteAsync(_fleet.Paths.RecordFormat, new(), cancel));
        _fleet.Type(_fleet.Deploy("shop", ("db", Text("db", settings: "StateDirectory=db\n")), ("web@", Text("v1", "Instances=2"))));
        _fleet.Type($"{_fleet.Deploy("pr", ("db", Text("db", settings: "StateDirectory=pr\n")))} --expire 1h");
        _fleet.Type($"deploy {_fleet.Files(("plain", Text("v1")))}");
        _fleet.Type("stop plain");
        _fleet.Pass(5);
        _fleet.Stops.Clear();
    }

    private string[] Facts =>
    [
        .. _fleet.Registry.Jobs.Values.Select(job => $"{job.Name} {job.App} {job.IsDeployed} {job.IsSetByUser} {job.TargetMachine}"),
        .. _fleet.Registry.Previews.Values.Select(preview => OperationJson.WritePreview(preview)!),
    ];

    private string[] Ids => [.. _fleet.Registry.Jobs.Values.Select(job => job.Id)];

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Only_the_old_keys_are_written_while_the_previous_release_runs()
    {
        Assert.Equal("shop", _fleet.Store[$"{_fleet.Paths.Job("shop-db.service")}/x-app"]);
        Assert.Single(_fleet.Registry.FormerPreviews);
        Assert.Empty(_fleet.Registry.Apps["pr"].Previews);
        Assert.DoesNotContain(ListKeys(), key => key.Key.Has("x-unit") || key.Key.Has("saved-records"));

        _fleet.Type("destroy --app shop");
        _fleet.Type("destroy --app pr");

        Assert.Equal(["plain.service"], _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void Each_write_of_the_migration_leaves_the_same_facts_and_the_old_keys_go()
    {
        var (facts, ids) = (Facts, Ids);
        var seen = new HashSet<string>();
        _fleet.Store.Happened += _ => seen.Add(string.Join('\n', Facts.Concat(Ids)));

        Install(ProgramVersion.Current);

        Assert.Equal([string.Join('\n', facts.Concat(ids))], seen);
        AssertMigrated();
        Assert.Empty(_fleet.Stops);
    }

    [Theory]
    [InlineData("saved-records")]
    [InlineData("x-registry/records")]
    [InlineData("engine/version")]
    [InlineData("shop-db.service/x-unit")]
    [InlineData("x-apps/pr")]
    public void Another_leader_finishes_what_a_crash_has_interrupted(string key)
    {
        string[] facts = Facts;
        bool hasCrashed = false;
        _fleet.Store.Written = written =>
        {
            bool crashes = !hasCrashed && written.Has(key);
            hasCrashed |= crashes;
            return crashes ? new TaskCompletionSource().Task : Task.CompletedTask;
        };

        Install(ProgramVersion.Current);
        Assert.True(hasCrashed);
        _fleet.Machines.ToList().ForEach(machine => _fleet.RestartFleetd(machine));
        _fleet.Pass(60);

        AssertMigrated();
        Assert.Equal(facts, Facts);
    }

    [Fact]
    public void The_saved_records_are_the_old_keys()
    {
        var old = ListKeys().Where(IsFormer).ToArray();

        Install(ProgramVersion.Current);

        var saved = _fleet.Store[$"{_fleet.Paths.SavedRecords}/0"]!.Split('\n').Select(line => JsonNode.Parse(line)!);
        Assert.Equal(old, saved.Select(line => ((string)line["key"]!, (string)line["value"]!)).Order());
    }

    [Fact]
    public void A_downgrade_gives_the_previous_release_also_what_has_happened_since()
    {
        Install(ProgramVersion.Current);
        _fleet.Type(_fleet.Deploy("blog", ("web", Text("v1"))));
        _fleet.Type($"{_fleet.Deploy("pr", ("db", Text("db", settings: "StateDirectory=pr\n")))} --expire 9h");
        string[] facts = Facts;

        _fleet.Do(_fleet.User.RevertMigrationAsync);
        _fleet.Pass(120);

        Assert.Equal(facts, Facts);
        Assert.Equal("blog", _fleet.Store[$"{_fleet.Paths.Job("blog-web.service")}/x-app"]);
        Assert.Equal(TimeSpan.FromHours(9), Assert.Single(_fleet.Registry.FormerPreviews.Values).Lifetime);
        Assert.DoesNotContain(ListKeys(), key => key.Key.Has("x-unit") || key.Key.Has("saved-records"));
        Assert.NotEqual("101", _fleet.Registry.EngineVersion);
    }

    [Fact]
    public void A_downgrade_leaves_no_end_that_would_destroy_later_units()
    {
        Install(ProgramVersion.Current);
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Kill()));
        _fleet.Do(cancel => _fleet.Operations.EndAppAsync(_fleet.Registry.Apps["shop"].Id, isPreview: false, cancel));
        Assert.Equal(AppState.Ending, _fleet.Registry.Apps["shop"].State);

        _fleet.Do(_fleet.User.RevertMigrationAsync);

        Assert.Equal(AppState.Live, _fleet.Registry.Apps["shop"].State);
    }

    [Fact]
    public void What_a_returning_machine_writes_is_taken_in()
    {
        Install(ProgramVersion.Current);
        Install(PreviousRelease.Version);
        string id = _fleet.Registry.Jobs["plain.service"].Id;

        _fleet.Do(cancel => _fleet.Store.SetAsync($"{_fleet.Paths.Job("plain.service")}/x-app", "shop", new(), cancel));
        _fleet.Pass(5);

        Assert.Equal((id, "shop", true), _fleet.Registry.Jobs["plain.service"] is var job ? (job.Id, job.App, job.IsSetByUser) : default);
        AssertMigrated();
    }

    [Fact]
    public void A_deployment_through_a_returning_machine_suspends_the_deadline_that_it_cannot_see()
    {
        Install(ProgramVersion.Current);
        var plan = new DeployPlan(_fleet.Now, DeployPace.Default, Steps: []) { App = "pr" };

        _fleet.Do(cancel => _fleet.User.BeginDeploymentAsync(new(9, plan, DeployProgress.Start), files: [], cancel));
        _fleet.Pass(10);

        Assert.Null(_fleet.Registry.FindPreview("pr")!.Deadline);
    }

    [Fact]
    public void The_data_of_the_previous_release_gets_its_ID_and_its_owner()
    {
        foreach (var (key, value) in ListKeys().Where(key => key.Key.Has("/x-data/")))
        {
            var record = JsonNode.Parse(value)!.AsObject();
            Assert.All(["id", "owner"], member => Assert.True(record.Remove(member)));
            record.Remove("preview");
            _fleet.Do(cancel => _fleet.Store.SetAsync(key, record.ToJsonString(), new(), cancel));
        }

        Install(ProgramVersion.Current);

        var records = _fleet.Registry.Data.Records.ToArray();
        Assert.Equal([("shop", null), ("pr", _fleet.Registry.FindPreview("pr")!.Id)], records.Select(one => (one.Owner, one.Preview)));
        Assert.Equal(2, records.Select(record => record.Id).OfType<string>().Distinct().Count());
    }

    private bool IsFormer((string Key, string Value) key) => FormerRecords.IsKey(RegistryTree.RelativeName(key.Key, _fleet.Paths.Root)!);

    private void AssertMigrated()
    {
        Assert.DoesNotContain(ListKeys(), IsFormer);
        Assert.Single(_fleet.Registry.Apps["pr"].Previews);
        Assert.Equal((true, "101"), (_fleet.Registry.IsMigrated, _fleet.Registry.EngineVersion));
    }

    private (string Key, string Value)[] ListKeys()
    {
        (string, string)[] keys = [];
        _fleet.Do(async cancel =>
            keys = [.. (await _fleet.Store.ListFilesAsync(_fleet.Paths.Tree, cancel)).Select(node => (node.Key, node.Value!)).Order()]);
        return keys;
    }

    private void Install(string release)
    {
        _fleet.Machines[2].Release = release;
        _fleet.RestartFleetd(_fleet.Machines[2]);
        _fleet.Pass(40);
    }
}
