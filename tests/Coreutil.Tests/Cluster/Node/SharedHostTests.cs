using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Node;

// node(8), "Several nodes on one host". Both nodes have one machine ID, as with the default port in two network namespaces.
public sealed class SharedHostTests : IAsyncDisposable
{
    private const string MachineId = "0123456789abcdef0123456789abcdef";

    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task Two_nodes_keep_their_secrets_and_downloads_apart()
    {
        var (first, second) = (Request("a"), Request("b"));

        await RunUnitWithSecretAsync(first);
        await RunUnitWithSecretAsync(second);

        Assert.Equal([1, 1], Directory.GetDirectories(first.CredentialsDirectory).Select(own => Directory.GetFiles(own).Length));
        Assert.NotEqual(CacheOf(first), CacheOf(second));
    }

    [Fact]
    public async Task A_node_of_an_earlier_release_keeps_the_places_that_its_units_name()
    {
        var node = Request("a");
        Directory.CreateDirectory($"{node.DataDirectory}/unitd");

        await RunUnitWithSecretAsync(node);

        Assert.Single(Directory.GetFiles($"{node.CredentialsDirectory}/{MachineId}"));
        Assert.Equal(Environment.IsPrivilegedProcess ? node.FetchDirectory : $"{node.DataDirectory}/fetched", CacheOf(node));
    }

    [Fact]
    public async Task A_node_keeps_its_places_under_another_name_of_its_directory()
    {
        var node = Request("a");
        await PrepareAsync(node);
        string? before = new NodeMember(node).ReadFleetConfig().LocalId;
        var linked = node with { DataDirectory = Directory.CreateSymbolicLink($"{_nodes.Directory}/link", node.DataDirectory).FullName };

        await PrepareAsync(linked);

        Assert.NotNull(before);
        Assert.Equal(before, new NodeMember(linked).ReadFleetConfig().LocalId);
    }

    [Fact]
    public async Task A_copy_of_a_running_node_starts_only_under_another_name()
    {
        var (original, copy) = (Request("a"), Request("b"));
        await RunUnitWithSecretAsync(original);
        File.Copy($"{original.DataDirectory}/local-id", $"{copy.DataDirectory}/local-id");

        var refusal = Assert.Throws<JoinException>(new NodeMember(copy).HoldLocalId);
        Assert.Contains($"{copy.DataDirectory}/local-id", refusal.Message, StringComparison.Ordinal);

        File.WriteAllText($"{copy.DataDirectory}/local-id", "copy\n");
        await RunUnitWithSecretAsync(copy);
        Assert.Equal([1, 1], Directory.GetDirectories(copy.CredentialsDirectory).Select(own => Directory.GetFiles(own).Length));
    }

    private static string CacheOf(NodeRequest node) => new NodeMember(node).ReadFleetConfig().FetchDirectory;

    private NodeRequest Request(string name)
    {
        var node = _nodes.Request(name) with { FetchDirectory = $"{_nodes.Directory}/cache" };
        File.WriteAllText($"{Directory.CreateDirectory(node.DataDirectory).FullName}/machine-id", MachineId);
        return node;
    }

    private async Task RunUnitWithSecretAsync(NodeRequest node)
    {
        // The test's unitd starts before the node, which would then look like one that has run before.
        await PrepareAsync(node);
        using var api = ApiOf(await _nodes.StartAsync(node));
        await api.UntilServingAsync(_ => true);
        await api.Secrets.StoreSecretAsync("password", new([7]), Cancel);
        await StartUnitAsync(node, "a.service", new UnitOption("X-Fleet", "Credential", "password"));
        await _nodes.UntilActiveAsync(node, "a.service");
    }
}
