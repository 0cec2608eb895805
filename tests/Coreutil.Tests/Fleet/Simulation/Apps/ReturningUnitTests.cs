using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/application-rules.md: a destroyed unit comes back under the names that its data has.
public sealed class ReturningUnitTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("db-%i", true)]
    [InlineData("db-%i", false)]
    [InlineData("db", true)]
    public void An_instance_comes_back_under_its_number(string directory, bool isDeployed)
    {
        DeployInstances(3, directory);
        string before = _fleet.Running;
        Destroy("shop-db@1");

        _ = isDeployed ? DeployInstances(3, directory) : _fleet.Type("scale --app shop db 3");

        Assert.Equal(before, _fleet.Running);
        Assert.NotEqual(0, _fleet.Data.Uses[^1].Found);
    }

    [Theory]
    [InlineData(2, "shop-db@2=db shop-db@3=db")]
    [InlineData(1, "shop-db@2=db")]
    public void The_instances_that_were_destroyed_last_come_back_first(int count, string running)
    {
        DeployInstances(3, "db-%i");
        Destroy("shop-db@1");
        Destroy("--app shop");

        DeployInstances(count, "db-%i");

        Assert.Equal(running, _fleet.Programs());
    }

    [Fact]
    public void An_instance_whose_data_is_forgotten_stays_away()
    {
        DeployInstances(2, "db-%i");
        Destroy("shop-db@1");
        _fleet.Type("data forget shop-db@1");

        DeployInstances(2, "db-%i");

        Assert.Equal("shop-db@2=db shop-db@3=db", _fleet.Programs());
    }

    [Theory]
    [SlowTest]
    [InlineData("db", "pg", "", "")]
    [InlineData("db", "pg", "", "--adopt")]
    [InlineData("shop-db", "pg", "", "")]
    [InlineData("db@", "pg-%i", "Instances=1", "")]
    public void An_adopted_unit_keeps_its_volume_beyond_its_destruction(string name, string volume, string settings, string option)
    {
        string file = _fleet.Write($"{name}.container", ContainerText("db", volume, settings));
        _fleet.Type($"deploy {file}");
        _fleet.Type($"deploy --app shop --adopt {file}");
        for (int round = 0; round < 2; round++)
        {
            var before = _fleet.Data.Uses[^1];
            Destroy("--app shop");

            _fleet.Type($"deploy --app shop {option} {file}");

            var after = _fleet.Data.Uses[^1];
            Assert.Equal((before.Unit, before.Data, before.Serial), (after.Unit, after.Data, after.Found));
        }
    }

    [Fact]
    public void Another_application_does_not_get_the_adopted_volume()
    {
        string file = _fleet.Write("db.container", ContainerText("db", "pg"));
        _fleet.Type($"deploy {file}");
        _fleet.Type($"deploy --app shop --adopt {file}");
        Destroy("--app shop");

        _fleet.Type($"deploy --app blog --adopt {file}");

        Assert.Equal("blog-pg", _fleet.Data.Uses[^1].Data);
    }

    [Theory]
    [InlineData(true, "pg")]
    [InlineData(false, "shop-pg")]
    public void A_forgotten_adoption_is_refused_and_only_its_advice_goes_back(bool isFollowed, string volume)
    {
        string file = _fleet.Write("db.container", ContainerText("db", "pg"));
        _fleet.Type($"deploy {file}");
        Destroy("db");

        _fleet.Expect(1, $"deploy --app shop {file}").Says("shop-db.service starts empty, without volume:pg");
        if (!isFollowed)
        {
            _fleet.Type($"deploy --app shop --abandon volume:pg {file}");
            Destroy("shop-db");
        }

        _fleet.Type($"deploy --app shop --adopt {file}");
        Assert.Equal(volume, _fleet.Data.Uses[^1].Data);
        Assert.NotEqual(0, _fleet.Data.Uses[^1].Found);
    }

    private string DeployInstances(int count, string directory)
    {
        string text = Text("db", $"Sticky=true\nConflicts=db@*\nInstances={count}", $"StateDirectory={directory}\n");
        return _fleet.Type($"deploy --app shop {_fleet.Folder(("db@", text))}");
    }

    private void Destroy(string arguments)
    {
        _fleet.Type($"destroy {arguments}");
        _fleet.Pass(20);
    }
}
