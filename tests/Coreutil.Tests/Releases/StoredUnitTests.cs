using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Releases;

/// <summary>Another hash would repeat a job, and another name of a volume would hide its data (tests/releases/README.md).</summary>
public sealed class StoredUnitTests
{
    [Fact]
    public void Unchanged_files_keep_the_text_the_hash_and_the_volumes_of_0_4_0()
    {
        using var fleet = new ScriptedFleet();
        string recorded = Path.Combine(Repository.Root, "tests", "releases", "0.4.0", "units");
        var expected = Directory.GetFiles($"{recorded}/stored")
            .ToDictionary(path => Path.GetFileNameWithoutExtension(path), File.ReadAllText);

        // The second round finds the records of the data.
        for (int round = 0; round < 2; round++)
        {
            fleet.Type($"deploy --app shop --set \"TITLE=50% off\" \"{recorded}/files\"");

            var hashes = fleet.Registry.Jobs.Values.Select(job => job.Unit.Hash).Distinct();
            Assert.Equal(expected, hashes.ToDictionary(hash => hash, hash => fleet.Store[fleet.Paths.Unit(hash)]!));
            fleet.Type("destroy --app shop");
            fleet.Pass(30);
        }
    }
}
