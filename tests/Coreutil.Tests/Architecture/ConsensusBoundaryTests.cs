namespace Coreutil.Tests.Architecture;

/// <summary>Consensus, log and peers reach the store only through <c>IStateMachine</c>, so another store needs no change in them.</summary>
public sealed class ConsensusBoundaryTests
{
    private const string Prefix = "using Coreutil.Etcd.Server.";
    private static readonly string[] _belowTheStore = ["Consensus", "Heap", "Metrics", "Peers", "Threads", "Wal"];

    [Fact]
    public void Consensus_log_and_peers_use_no_folder_that_knows_the_store()
    {
        var used = _belowTheStore
            .SelectMany(folder => Repository.Sources($"src/Coreutil.Etcd.Server/{folder}"))
            .SelectMany(File.ReadAllLines)
            .Where(line => line.StartsWith(Prefix, StringComparison.Ordinal))
            .Select(line => line[Prefix.Length..].TrimEnd(';'))
            .ToHashSet();

        Assert.NotEmpty(used);
        Assert.Subset(_belowTheStore.ToHashSet(), used);
    }
}
