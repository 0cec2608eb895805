using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "Choose a copy". twin.service names the directory of db.service.
public sealed class TwinTests
{
    private const string Refusal = "state:db is the data of db.service: name that unit";

    private static readonly string[] _commands =
    [
        "data restore twin --from db", "data restore twin --from album", "data move twin m3",
        "data use --force twin m3", "data use --empty twin",
    ];

    [Theory]
    [InlineData("submitted")]
    [InlineData("submitted beside a stopped owner")]
    [InlineData("waiting")]
    [InlineData("former writer")]
    public void No_command_for_a_twin_moves_or_replaces_the_files_of_their_owner(string kind)
    {
        using var fleet = BackupFleet.Start();
        fleet.Type($"deploy {fleet.Write("album.service", Service("Backup=vault", "album"))}");
        fleet.Type($"submit {fleet.Write("twin.service", Service("Sticky=true"))}");
        if (kind == "submitted beside a stopped owner")
        {
            fleet.Type("stop db");
        }
        else if (kind == "waiting")
        {
            // Admission would refuse this start, but fleetctl 1.0 writes to etcd.
            fleet.Do(cancel => fleet.User.SetTargetStateAsync("twin.service", TargetState.Launched, cancel));
        }
        else if (kind == "former writer")
        {
            fleet.Type("stop db", "start twin", "unload twin", "start db");
        }

        fleet.Pass(10);
        fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 2;

        Assert.All(_commands, command => fleet.Fails(command, Refusal));
        Assert.Equal(("m2", 2), (fleet.PlaceOf("db"), fleet.Content()));
    }

    [Fact]
    public void The_owner_can_be_restored_beside_its_twin()
    {
        using var fleet = BackupFleet.Start();
        fleet.Type($"submit {fleet.Write("twin.service", Service("Sticky=true"))}");
        fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 2;

        fleet.Type("data restore db");

        Assert.Equal(1, fleet.Content());
    }
}
