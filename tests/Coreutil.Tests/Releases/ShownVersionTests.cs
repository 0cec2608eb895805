using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Coreutil.Core.Terminals;
using Coreutil.Tests.Cluster;

namespace Coreutil.Tests.Releases;

// docs/reference/compatibility.md, "Releases".
public sealed class ShownVersionTests : IAsyncDisposable
{
    private static readonly string _version = File.ReadAllText(Path.Combine(Repository.Root, "VERSION")).Trim();

    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    public async Task The_first_line_has_the_version_and_the_second_one_the_commit()
    {
        var run = await ProgramRun.OfAsync("--version");

        Assert.Matches($@"\Acoreutil {Regex.Escape(_version)}\n  commit=([0-9a-f]{{40}}|unknown)\n\z", run.Output);
    }

    [Theory]
    [InlineData("list", false, false)]
    [InlineData("list", true, true)]
    [InlineData("list --versions", false, true)]
    public async Task A_pipe_keeps_the_released_columns_unless_it_asks_for_versions(string command, bool isTerminal, bool hasVersions)
    {
        var node = await _nodes.StartAsync(_nodes.Request("a"));
        Terminal? terminal = isTerminal ? new(200, HasColour: false) : null;

        var run = await ProgramRun.OfAsync($"node {command} --data-dir {node.DataDirectory}", terminal);

        string[] released = ["MACHINE", "ADDRESS", "NAME", "ROLE", "STATE", "KEY"];
        Assert.Equal(hasVersions ? [.. released, "VERSION"] : released, RowsOf(run)[0]);
    }

    [Fact]
    public async Task The_list_shows_what_each_machine_of_a_mixed_cluster_has_registered()
    {
        var node = await _nodes.StartAsync(_nodes.Request("a"));
        using var store = TestNodes.StoreOf(node);
        await RegisterAsync("earlier", """{"Version":"1.0.0","x-instance":"1","x-revision":4}""");
        await RegisterAsync("later", """{"Version":"1.0.0","x-instance":"1","x-version":"12.0.1"}""");
        await RegisterAsync("odd", """{"Version":"1.0.0","x-instance":"1","x-version":"1 2\n\u001b"}""");
        await RegisterAsync("upstream", """{"Version":"1.0.0"}""");

        var shown = RowsOf(await TestNodes.RunAsync(node, "list --versions")).ToDictionary(row => row[0].TrimEnd('.'), row => row[^1]);

        Assert.Equal(("-", "12.0.1", "1?2??", "-"), (shown["earlier"], shown["later"], shown["odd"], shown["upstream"]));

        Task RegisterAsync(string id, string json) => store.Keys.SetAsync(store.Paths.MachineObject(id), json, new(), Cancel);
    }

    [Fact]
    public async Task An_upgraded_worker_replaces_the_version_that_its_earlier_fleetd_has_left()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = await _nodes.JoinAsync(member, "w", isWorker: true);
        using var store = TestNodes.StoreOf(member);
        string key = store.Paths.MachineObject(TestNodes.IdOf(worker));
        await UntilShownAsync(_version);
        var entry = JsonNode.Parse((await store.Keys.GetAsync(key, new(IsQuorum: true), Cancel)).Node.Value!)!;
        await _nodes.StopAsync(worker);
        await UntilShownAsync("-");
        entry["x-version"] = "0.0.1";
        await store.Keys.SetAsync(key, entry.ToJsonString(), new(), Cancel);
        await UntilShownAsync("0.0.1");

        await _nodes.StartAsync(worker);

        await UntilShownAsync(_version);

        Task UntilShownAsync(string version) => TestNodes.UntilAsync(async () =>
            RowsOf(await TestNodes.RunAsync(member, "list --versions")).Any(row => row[3] == "worker" && row[^1] == version));
    }

    private static string[][] RowsOf(ProgramRun run) =>
    [
        .. run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)),
    ];
}
