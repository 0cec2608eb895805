using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Releases;

/// <summary>A machine that misreads the states of an earlier release sends clients to a standby (tests/releases/README.md).</summary>
public sealed class StoredClaimTests
{
    [Fact]
    public void The_states_of_0_6_0_name_their_primary_and_their_standby()
    {
        var reported = ReadAnswer("states")["states"]!.AsArray().Single(state => $"{state!["name"]}" == "store-db@2.service")!;

        var primary = ReadState("store-db@2.service");
        var standby = ReadState("store-db@1.service");

        Assert.Equal(((long)reported["x-primary-claim"]!, false), (primary.PrimaryClaim, primary.IsStandby));
        Assert.NotNull(primary.Endpoint);
        Assert.Equal((null, true, null), (standby.PrimaryClaim, standby.IsStandby, standby.Endpoint));
    }

    private static PublishedState ReadState(string unit)
    {
        var directories = ReadAnswer("keys")["node"]!["nodes"]!.AsArray();
        var key = directories.Single(directory => Path.GetFileName($"{directory!["key"]}") == unit)!["nodes"]![0]!;
        return RegistryJson.ReadState(unit, Path.GetFileName($"{key["key"]}"), $"{key["value"]}")!;
    }

    private static JsonNode ReadAnswer(string name)
    {
        using var file = File.OpenRead(Path.Combine(Repository.Root, "tests", "releases", "0.6.0", "data.tar.gz"));
        using var archive = new TarReader(new GZipStream(file, CompressionMode.Decompress));
        while (archive.GetNextEntry() is { } entry)
        {
            if (entry.Name == $"preview/answers/{name}")
            {
                return JsonNode.Parse(entry.DataStream!)!;
            }
        }

        throw new FileNotFoundException($"the record has no answer '{name}'");
    }
}
