using System.Text.Json.Nodes;
using Coreutil.Cluster.Node;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Fleet;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Tokens;

// docs/reference/security.md, "Tokens for workers": the token decides what its machines attract.
public sealed class GrantTests : IAsyncDisposable
{
    private const string Secret = "Credential=pw\nCredentialVersion=pw:k-1";
    private const string Sum = "sha256:0000000000000000000000000000000000000000000000000000000000000000";

    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Theory]
    [InlineData("", "shop", "", true)]
    [InlineData("", "shop", Secret, false)]
    [InlineData("", null, Secret, false)]
    [InlineData("", "shop", $"Fetch=https://files.example/a {Sum}", true)]
    [InlineData("", "shop", $"Fetch=https://files.example/a {Sum} login=pw", false)]
    [InlineData("", "shop", $"Fetch=cluster:a {Sum}", false)]
    [InlineData("blog", "shop", "Sticky=strict", false)]
    [InlineData("blog,shop", "shop", Secret, true)]
    [InlineData("shop", "shop-pr-1", Secret, false)]
    [InlineData("shop-pr-*", "shop-pr-1", Secret, true)]
    [InlineData("shop", null, Secret, false)]
    [InlineData("*", null, Secret, true)]
    public void A_unit_with_a_secret_an_upload_or_data_needs_a_token_that_names_its_application(
        string apps, string? app, string demands, bool fits)
    {
        var job = SketchedCluster.Unit("web", $"[Service]\nExecStart=/a\n[X-Fleet]\n{demands}\n", app);
        var trusted = new SketchedCluster().Registry.Machines["m1"];
        var limited = trusted with { Grant = new("", apps) };

        Assert.Null(Placement.FindMismatch(job, trusted, []));
        Assert.Equal(fits, Placement.FindMismatch(job, limited, []) is null);
        Assert.Equal(!fits, Placement.ChoosesOthers(job, limited));
    }

    [Fact]
    public async Task The_holder_of_a_token_chooses_no_metadata_and_attracts_no_secret_while_an_invited_worker_is_trusted()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var target = TargetOf(await SucceedAsync(RunAsync(member, "token create")));
        var holder = _nodes.Request("holder") with { Join = target };
        await RefuseStartAsync(holder with { Metadata = "role=billing" }, "a token that was created with --metadata 'role=billing'");
        await _nodes.StartAsync(holder);
        var invited = await _nodes.JoinAsync(member, "invited", isWorker: true);
        using var api = ApiOf(member);
        await api.Secrets.StoreSecretAsync("pw", new("hunter2"u8.ToArray()), Cancel);

        await ClaimAsync(holder, "role", "billing");
        var global = new UnitOption("X-Fleet", "Global", "true");
        await StartUnitAsync(member, "secret.service", global, new("X-Fleet", "Credential", "pw"));
        await StartUnitAsync(member, "open.service", global);

        await _nodes.UntilActiveAsync(invited, "secret.service");
        await _nodes.UntilActiveAsync(holder, "open.service");
        Assert.False(_nodes[holder].Unitd.Manager.IsActive("secret.service"));
        Assert.Empty((await api.ListMachinesAsync(Cancel)).Single(machine => machine.Id == IdOf(holder)).Metadata);
        using var store = StoreOf(member);
        Assert.Empty(await store.Secrets.FindKnownAsync(IdOf(holder), Cancel));
    }

    [Fact]
    public async Task A_token_gives_its_metadata_and_the_secrets_that_it_names()
    {
        var member = await _nodes.StartAsync(_nodes.Request("a"));
        var target = TargetOf(await SucceedAsync(RunAsync(member, "token create --metadata role=billing --app shop --app *")));
        var worker = await _nodes.StartAsync(_nodes.Request("w") with { Join = target });
        using var api = ApiOf(member);
        await api.Secrets.StoreSecretAsync("pw", new("hunter2"u8.ToArray()), Cancel);

        await StartUnitAsync(member, "a.service", new("X-Fleet", "MachineMetadata", "role=billing"), new("X-Fleet", "Credential", "pw"));

        await _nodes.UntilActiveAsync(worker, "a.service");
        Assert.Matches(@"shop,\*\s+role=billing\n", await SucceedAsync(RunAsync(member, "token list")));
        Assert.Equal(2, (await RunAsync(member, "token create --metadata role")).Code);
        Assert.Equal(2, (await RunAsync(member, "token create --app a/b")).Code);
    }

    /// <summary>Publishes metadata as root of the worker can, and thereby as a later change of fleet.conf would.</summary>
    private static async Task ClaimAsync(NodeRequest worker, string name, string value)
    {
        using var api = ApiOf(worker);
        await api.UntilServingAsync(machine => machine.Id == IdOf(worker));
        using var store = StoreOf(worker);
        string key = store.Paths.MachineObject(IdOf(worker));
        var machine = JsonNode.Parse((await store.Keys.GetAsync(key, new(IsQuorum: true), Cancel)).Node.Value!)!;
        machine["Metadata"] = new JsonObject { [name] = value };
        await store.Keys.SetAsync(key, machine.ToJsonString(), new(), Cancel);
    }
}
