using Coreutil.Cluster.Access;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Cluster.Access;

public sealed class SeenMembersTests : PreparedMember
{
    private readonly RecordedLog _log = new();

    [Fact]
    public async Task A_fleetd_without_its_store_keeps_the_members_that_it_has_seen()
    {
        var other = MachineNamed("b").AsHost("b", MachineKey.Make());
        await File.WriteAllTextAsync(Files.SeenMembersPath, (Files.Roster! with { Members = [other] }).ToJson(), Cancel);

        await SeenMembers.RunAsync(Files, new(Files.Roster!), _log, new(canceled: true)).EndAsync();

        Assert.Equal([other], Files.OtherMembers);
    }

    [Fact]
    public async Task New_and_moved_members_are_saved_also_after_a_failed_write()
    {
        await StartAsync();
        var (roster, other) = (new RosterWatch(Files.Roster!), MachineNamed("b").AsHost("b", MachineKey.Make()));
        Directory.CreateDirectory(Files.SeenMembersPath);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var running = Task.WhenAll(
            roster.RunAsync(Store.Keys, Store.Http, Store.Paths, TimeProvider.System, stop.Token),
            SeenMembers.RunAsync(Files, roster, _log, stop.Token));
        await Eventually.IsTrueAsync(() => _log.Count("cannot save") > 0, "no warning");
        Directory.Delete(Files.SeenMembersPath);

        foreach (var entry in (Host[])[other, other with { Address = "127.0.0.2" }])
        {
            await Store.Roster.WriteAsync(entry, Cancel);
            await Eventually.IsTrueAsync(() => Files.OtherMembers.Contains(entry), $"{entry.Address} is not saved");
        }

        await stop.CancelAsync();
        await running.EndAsync();
    }
}
