using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Api.Server;

// A worker gets only the secrets and files of its own units.
public sealed class MachineNeedsTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("", "m1")]
    [InlineData("MembersOnly=true", "")]
    [InlineData("Global=true", "m1 m2 m3")]
    [InlineData("Global=true\nMachineMetadata=name=m2", "m2")]
    [InlineData("Global=true\nMembersOnly=true", "m3")]
    public void A_secret_is_needed_only_where_its_unit_may_run(string demands, string machines)
    {
        _cluster.ChangeMachines("m3", machine => machine with { IsMember = true });
        _cluster.Run("web", WithSecret(demands), on: "m1");

        Assert.Equal(machines, FindReceivers());
    }

    [Theory]
    [InlineData("", "", "")]
    [InlineData("", "shop", "m1")]
    [InlineData("Global=true", "blog", "m2 m3")]
    [InlineData("Global=true", "shop", "m1 m2 m3")]
    public void A_worker_with_a_token_gets_only_the_secrets_of_its_applications(string demands, string apps, string machines)
    {
        _cluster.ChangeMachines("m1", machine => machine with { Grant = new("", apps) });
        _cluster.Run("web", WithSecret(demands), on: "m1", app: "shop");

        Assert.Equal(machines, FindReceivers());
    }

    [Fact]
    public void An_unloaded_unit_and_an_unregistered_machine_need_nothing()
    {
        _cluster.Set(_cluster.Run("a", WithSecret(), on: "m1") with { TargetState = TargetState.Inactive });
        _cluster.Run("b", WithSecret(), on: "m2");
        _cluster.Lose("m2");

        Assert.Equal("", FindReceivers());
    }

    [Fact]
    public void The_next_machine_of_a_unit_gets_its_secret_ahead()
    {
        var web = _cluster.Run("web", WithSecret(), on: "m1");
        _cluster.Registry = _cluster.Registry with { Preparations = [new(web.Name, web.Unit.Hash, "m3", "move", "1")] };

        Assert.Equal("m1 m3", FindReceivers());
    }

    [Theory]
    [InlineData("m2", "vault", "k-2", true)]
    [InlineData("m2", "vault", "k-1", false)]
    [InlineData("m2", "other", "k-2", false)]
    [InlineData("m3", "vault", "k-2", false)]
    [InlineData("m1", "vault", "k-2", true)]
    [InlineData("m1", "vault", "k-1", false)]
    public void A_backup_and_its_task_get_only_the_current_value_of_their_secret(string machine, string name, string id, bool isGiven)
    {
        _cluster.SetSecret("vault", "k-2", "k-1");
        _cluster.SetSecret("other", "k-2");
        var db = _cluster.Run("db", Text("db", "Backup=vault", "StateDirectory=db\n"), on: "m1");
        var task = new DataTask("1", DataAction.Download, db.Name, Data: []) { Secret = "vault" };
        var registry = _cluster.Registry with { Preparations = [new(db.Name, Hash: "", "m2", "move", "1") { Task = task }] };

        Assert.Equal(isGiven, GivenSecretsHandler.IsNeeded(new(name, id), machine, registry));
    }

    private static string WithSecret(string demands = "") => Text("v", $"Credential=pw\nCredentialVersion=pw:k-1\n{demands}");

    private string FindReceivers()
    {
        string[] machines = ["m1", "m2", "m3"];
        return string.Join(' ', machines.Where(id => GivenSecretsHandler.IsNeeded(new("pw", "k-1"), id, _cluster.Registry)));
    }
}
