using Coreutil.Applets.Membership;
using Coreutil.Cluster.Backups;
using Coreutil.Fleet.Recovery;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Applets.Membership;

// The commands that a restore of the cluster prints must work as they stand.
public sealed class StickyAdviceTests : IDisposable
{
    private const string Saved = "Backup=vault";
    private static readonly string[] _kinds = ["Sticky=true", "Sticky=strict", Saved];

    private readonly ScriptedFleet _fleet = new();

    public static MatrixTheoryData<string, string> Pairs => new(_kinds, _kinds);

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [MemberData(nameof(Pairs))]
    public void Tied_units_start_again_and_have_the_data_of_their_backups(string db, string album)
    {
        Deploy("db", db);
        Deploy("album", $"{album}\nMachineOf=db.service");
        _fleet.Start(ScriptedFleet.Text("web", "MachineOf=album.service"), "web");

        Follow(LoseSecond());

        _fleet.Until(() => _fleet.Running == "album/m1/db db/m1/db web/m1/web");
        Assert.Equal((db == Saved, album == Saved), (_fleet.Content("db") == 1, _fleet.Content("album") == 1));
    }

    [Fact]
    public void A_unit_that_shares_the_restored_data_does_not_give_it_up()
    {
        Deploy("db", Saved);
        _fleet.Start(Service("Sticky=strict\nMachineOf=db.service"), "reader");

        Follow(LoseSecond());

        _fleet.Until(() => _fleet.Running == "db/m1/db reader/m1/db");
        Assert.Equal(1, _fleet.Content());
    }

    [Fact]
    public void Units_without_a_tie_are_decided_one_by_one()
    {
        Deploy("db", "Sticky=strict");
        Deploy("album", "Sticky=strict");

        Follow([LoseSecond().Single(line => line.Contains("album", StringComparison.Ordinal))]);

        Assert.Equal(("album/m1/db", "m2"), (_fleet.Running, _fleet.PlaceOf("db")));
    }

    // Scripts may read these lines, because 0.4.0 prints them.
    [Fact]
    public void Tied_units_that_are_not_strict_keep_a_line_each()
    {
        _fleet.StartOn("m2", Service("Sticky=true"), "db");
        _fleet.Start(Service("Sticky=true\nMachineOf=db.service", "album"), "album");

        Assert.Equal([LineOf("db.service"), LineOf("album.service")], LoseSecond());

        static string LineOf(string unit) => $"{unit} is sticky, and waits until m2 is back. "
            + $"To start it without its data: fleetctl unload {unit} && fleetctl start {unit}";
    }

    // systemd-escape puts backslashes into names, and a shell drops them from a word without quotes.
    [Theory]
    [SlowTest]
    [MemberData(nameof(Pairs))]
    public void A_name_with_a_backslash_is_quoted_in_each_command(string db, string album)
    {
        Deploy("db", db);
        Deploy(@"my\x2dalbum", $"{album}\nMachineOf=db.service", "album");

        string commands = string.Join('\n', LoseSecond().Select(line => line.Split(": fleetctl ")[1]));

        Assert.Contains(@" 'my\x2dalbum.service'", commands, StringComparison.Ordinal);
        Assert.DoesNotContain(@" my\x2dalbum", commands, StringComparison.Ordinal);
    }

    private void Deploy(string unit, string demands, string? directory = null)
    {
        _fleet.Vault.Disks[("m2", $"/var/lib/{directory ?? unit}")] = 1;
        _fleet.Type($"secret set vault {_fleet.Write("vault.env", BackupFleet.Secret)}");
        _fleet.TypeOnSecond($"deploy {_fleet.Write($"{unit}.service", Service(demands, directory ?? unit))}");
    }

    /// <summary>Forgets the machine as a restore does, and returns the advice. Only m1 takes units afterwards.</summary>
    private string[] LoseSecond()
    {
        _fleet.Type("drain m3");
        _fleet.LoseSecond();
        var registry = new RestoredRegistry(_fleet.Store, _fleet.Paths);
        RecordedMachine? lost = null;
        _fleet.Do(async cancel =>
        {
            lost = (await registry.ReadAsync(cancel)).Single(machine => machine.Id == "m2");
            await registry.ForgetAsync(lost, default, cancel);
        });
        return [.. StickyAdvice.For(OtherMachine.Of(lost!, Fate.Revoked), "m2")];
    }

    private void Follow(string[] advice) =>
        _fleet.Type([.. advice.SelectMany(line => line.Split(": fleetctl ")[1].Split(" && fleetctl "))]);
}
