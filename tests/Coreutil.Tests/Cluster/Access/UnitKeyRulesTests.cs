using Coreutil.Cluster.Access;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Cluster.Access;

// docs/reference/security.md, "Deployed programs", on a registry that the real engine and agents write.
public sealed class UnitKeyRulesTests : IDisposable
{
    private const string OnFirst = "MachineID=m1";

    private readonly ScriptedFleet _fleet = new();
    private readonly UnitKeyRules _rules;

    public UnitKeyRulesTests()
    {
        var store = new Store(_fleet);
        _rules = new(_fleet.Paths, "m1", () => store, () => ["m1", "m2"]);
    }

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Only_a_deployed_unit_is_bound_to_its_keys()
    {
        Record();
        _fleet.Start(Text("v", "Keys=/ignored"), "sidekick");
        Deploy("plain", Text("v"));
        Deploy("web@", Text("v", "Instances=1\nKeys=/locks/%i/ /queue"));

        Assert.Equal("", GrantsOf(Unit("sidekick")));
        Assert.Equal("", GrantsOf(new(CallerKind.Unit, "session-1.scope")));
        Assert.Equal("plain.service:", GrantsOf(Unit("plain")));
        Assert.Equal("web@1.service:/locks/1,/queue", GrantsOf(Unit("web@1")));
    }

    [Fact]
    public void A_file_from_before_the_upgrade_keeps_its_access_until_it_changes()
    {
        _fleet.Type($"secret set word {_fleet.Write("word", "one")}");
        Deploy("web", Text("v1", "Credential=word"));
        Deploy("web", Text("v2", "Credential=word"));
        Assert.Equal("", GrantsOf(Unit("web")));

        Record();
        _fleet.Type($"secret set word {_fleet.Write("word", "two")}");
        Assert.Equal("", GrantsOf(Unit("web")));

        Deploy("copy", Text("v2", "Credential=word"));
        Assert.Equal("copy.service:", GrantsOf(Unit("copy")));

        Deploy("web", Text("v3", "Credential=word"));
        Record();
        Assert.Equal("web.service:", GrantsOf(Unit("web")));

        _fleet.Type("rollback");
        Assert.Equal("", GrantsOf(Unit("web")));
    }

    [Fact]
    public void A_rollback_to_a_file_of_the_history_has_that_access_too()
    {
        Deploy("web", Text("v1"));
        Deploy("web", Text("v2"));
        Record();

        _fleet.Type("rollback");

        Assert.Contains("v1", _fleet.Registry.Jobs["web.service"].Unit.Text, StringComparison.Ordinal);
        Assert.Equal("", GrantsOf(Unit("web")));
    }

    [Fact]
    public void A_destroyed_unit_is_bound_until_it_has_stopped()
    {
        Record();
        Deploy("web", Text("v", $"{OnFirst}\nKeys=/a\nAnnounce=/web\nAnnouncePort=80\nAnnounceDelaySec=20"));

        _fleet.Do(cancel => _fleet.Store.DeleteAsync(_fleet.Paths.Job("web.service"), new(IsRecursive: true), cancel));

        Assert.Equal("web.service:/a", GrantsOf(Unit("web")));
        _fleet.Until(() => !_fleet.Registry.States.Any());
        Assert.Equal("", GrantsOf(Unit("web")));
    }

    [Fact]
    public void A_caller_without_a_unit_is_bound_by_each_unit_of_its_machine_that_it_could_be()
    {
        Record();
        _fleet.Type($"deploy {_fleet.Write("box.container", ContainerText("v", "data", OnFirst))}");
        Deploy("named", Text("v", OnFirst, "User=www\n"));
        Deploy("numbered", Text("v", OnFirst, "User=1001\n"));

        Assert.Equal("box.service: named.service: numbered.service:", GrantsOf(new(CallerKind.Unknown)));
        Assert.Equal("", GrantsOf(new(CallerKind.Unknown), "m2"));
        Assert.Equal("box.service:", GrantsOf(new(CallerKind.BridgedContainer)));
        Assert.Equal("", GrantsOf(new(CallerKind.HostContainer)));
        Assert.Equal("named.service:", GrantsOf(new(CallerKind.User, "www", 33)));
        Assert.Equal("numbered.service:", GrantsOf(new(CallerKind.User, "bob", 1001)));
        Assert.Equal("", GrantsOf(new(CallerKind.User, "ann", 1000)));
        Assert.Equal("", GrantsOf(new(CallerKind.Administrator)));
    }

    [Fact]
    public void A_worker_announces_only_its_own_units()
    {
        _fleet.Start(Text("v", $"{OnFirst}\nAnnounce=/web/%i\nAnnouncePort=80"), "web@1");
        _fleet.Start(Text("v", "Global=true\nAnnounce=/all\nAnnouncePort=81"), "all");

        Assert.Equal(["/all/m1", "/all/m2", "/web/1"], _rules.Announced.Select(same => same.Key).Order(StringComparer.Ordinal));
        Assert.True(_rules.MayAnnounce("m1", "/web/1"));
        Assert.False(_rules.MayAnnounce("m2", "/web/1"));
        Assert.True(_rules.MayAnnounce("m2", "/all/m2"));
        Assert.False(_rules.MayAnnounce("m2", "/all/m1"));
    }

    private static LocalCaller Unit(string name) => new(CallerKind.Unit, $"{name}.service");

    private void Record() => _fleet.Do(cancel => FormerKeyAccess.RecordAsync(_fleet.Store, _fleet.Paths, cancel));

    private void Deploy(string unit, string text)
    {
        _fleet.Deploy(unit, text);
        Assert.Equal("Done", $"{_fleet.Finish()}");
    }

    private string GrantsOf(LocalCaller caller, string? worker = null) =>
        string.Join(' ', _rules.GrantsOf(caller, worker).Select(grant => $"{grant.Unit}:{string.Join(',', grant.Keys)}"));

    /// <summary>Each version is a new one, so the rules read everything again.</summary>
    private sealed class Store(ScriptedFleet fleet) : IMemberStore
    {
        private ulong _version;

        public bool HasJoined => true;

        public bool HasLeader => true;

        public string MemberId => "";

        public bool IsRemoved(string memberId) => false;

        public string? Read(string key) => fleet.Store[key];

        public IEnumerable<KeyValuePair<string, string>> ReadAll(string directory)
        {
            KeyNode[] files = [];
            fleet.Do(async cancel => files = await fleet.Store.ListFilesAsync(directory, cancel));
            return files.Select(file => KeyValuePair.Create(file.Key, file.Value ?? ""));
        }

        public ulong VersionOf(string key) => ++_version;

        public Task TrySwapAsync(string key, string before, string after, CancellationToken cancel) => throw new NotSupportedException();
    }
}
