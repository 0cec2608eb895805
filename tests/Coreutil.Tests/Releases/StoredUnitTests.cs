using System.Text.Json.Nodes;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Releases;

/// <summary>Another hash would repeat a job, and another name of a volume would hide its data (tests/releases/README.md).</summary>
public sealed class StoredUnitTests : IDisposable
{
    private const string Site = "[X-Fleet]\nPort=auto\nRoute=http://a.test\nRoutePassword=users\n";

    // 0.5.0 to 0.7.0 wrote this as the x-text of that site.
    private const string MarkedSite = $"{Site}MachineMetadata=fleetd=revision-6\nMachineMetadata=fleetd=revision-6\nRoute=\n";

    private static readonly string _recorded = Path.Combine(Repository.Root, "tests", "releases", "0.4.0", "units");
    private static readonly string _deploy = $"deploy --app shop --set \"TITLE=50% off\" \"{_recorded}/files\"";

    private readonly ScriptedFleet _fleet = new();

    private static Dictionary<string, string> Records =>
        Directory.GetFiles($"{_recorded}/stored").ToDictionary(path => Path.GetFileNameWithoutExtension(path), File.ReadAllText);

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Unchanged_files_keep_the_text_the_hash_and_the_volumes_of_0_4_0()
    {
        var expected = Records.ToDictionary(record => record.Key, record => TextsOf(record.Value));

        // The second round finds the records of the data.
        for (int round = 0; round < 2; round++)
        {
            _fleet.Type(_deploy);

            var hashes = _fleet.Registry.Jobs.Values.Select(job => job.Unit.Hash).Distinct();
            Assert.Equal(expected, hashes.ToDictionary(hash => hash, hash => TextsOf(_fleet.Store[_fleet.Paths.Unit(hash)]!)));
            _fleet.Type("destroy --app shop");
            _fleet.Pass(30);
        }

        static (string? Raw, string? Own) TextsOf(string record) =>
            ((string?)JsonNode.Parse(record)!["Raw"], RegistryJson.ReadUnit(record));
    }

    [Fact]
    public void An_unchanged_file_changes_nothing_in_the_record_of_an_earlier_release()
    {
        _fleet.Type(_deploy);
        foreach (var (hash, record) in Records)
        {
            _fleet.Restore(_fleet.Paths.Unit(hash), record);
        }

        _fleet.RestartFleetd(_fleet.Machines[0]);
        _fleet.Pass(40);
        var before = (_fleet.Runs.Count, _fleet.Registry.Deployments.Count);

        _fleet.Type(_deploy);

        Assert.Equal(before, (_fleet.Runs.Count, _fleet.Registry.Deployments.Count));
        Assert.All(Records, record => Assert.Equal(record.Value, _fleet.Store[_fleet.Paths.Unit(record.Key)]));
    }

    // The previous release reads x-text of a record that has no x-revision.
    [Fact]
    public void A_new_record_has_only_the_text_for_fleet_1_0_and_the_own_one()
    {
        var record = JsonNode.Parse(RegistryJson.WriteUnit(new("", Site)))!.AsObject();

        Assert.Equal(["Raw", "x-text"], record.Select(member => member.Key));
        Assert.Equal(Site, (string?)record["x-text"]);
    }

    [Fact]
    public void A_record_with_marks_gives_its_source()
    {
        var record = new JsonObject { ["Raw"] = "", ["x-text"] = MarkedSite, ["x-revision"] = 6, ["x-source"] = Site };

        Assert.Equal(Site, RegistryJson.ReadUnit(record.ToJsonString()));
    }

    [Fact]
    public void A_text_that_was_stored_with_its_marks_keeps_its_machines_and_its_routes()
    {
        var file = new UnitFile(UnitText.Read(MarkedSite));

        var unit = XFleetRequirements.Read("a.service", file);

        Assert.Equal((0, 1), (unit.Metadata.Count, unit.Application.Routes.Length));
        Assert.Equal(Site, SecretPins.Remove(file).Serialise());
    }
}
