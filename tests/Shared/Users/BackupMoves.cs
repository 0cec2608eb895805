using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>A further chapter of a story: an application gets <c>Backup=</c>, and its database is saved, restored and moved.</summary>
internal sealed class BackupMoves(UserSession session, UserOrders orders, IUserCluster cluster, SeededRandom random, AppFiles app)
{
    private Sight Sight => session.Sight;

    private ListedUnit? Database => Array.Find(
        Sight.UnitsOf(app.Name), unit => unit.Owner is not null && unit.Text.Has("Backup=") && Sight.Runs(unit));

    public async Task RunAsync(TwoUsers? two)
    {
        await session.TypeAsync(new("secret set", $"vault {WriteSecret()}"));
        app.Design.HasBackup = true;
        await new Repair(session, orders, cluster.Machines).RunAsync([app]);

        Func<ListedUnit, Task>[] moves = [RestoreAsync, MoveAsync, MoveAsync, AbortAsync, DrainAsync, FetchAsync, LoseAsync];
        foreach (var move in moves.OrderBy(_ => random.Next(100)))
        {
            if (session.Faults.Count == 0 && Database is { } database)
            {
                await move(database);
            }
        }

        for (int round = 0; two is not null && round < 3 && session.Faults.Count == 0 && Database is { } held; round++)
        {
            var restore = For("data restore", held) with { Machine = held.Machine };
            await two.MeetAsync(random.Of(Move(held), restore, For("data backup", held)));
        }
    }

    /// <summary>An asynchronous write would leave the one thread of a simulation.</summary>
    private string WriteSecret()
    {
        string path = Path.Combine(cluster.Folder, "vault.env");
        File.WriteAllText(path, $"RESTIC_REPOSITORY={cluster.Store}\nRESTIC_PASSWORD=opensesame\n");
        return path;
    }

    private Order For(string verb, ListedUnit unit, string options = "") => orders.For(verb, unit, options) with { Interrupt = null };

    private Order Move(ListedUnit database)
    {
        string machine = random.Of<string>([.. cluster.Machines.Where(id => id != database.Machine)]);
        return For("data move", database, machine) with { Machine = machine };
    }

    private async Task RestoreAsync(ListedUnit database)
    {
        var backup = await session.RunAsync(For("data backup", database));
        if (backup.Exit != 0)
        {
            return;
        }

        string data = Sight.Running.First(start => start.Unit == database.Name).Data;
        int saved = Sight.Starts.Last(start => start.Data == data && start.Machine == database.Machine).Serial;
        string snapshot = $"--snapshot {backup.Output.Split("as the snapshot ")[1][..8]}";
        await session.RunAsync(orders.Restart(database));
        var verification = await session.RunAsync(For("data verify", database, snapshot));
        var restore = await session.RunAsync(For("data restore", database, snapshot) with { Machine = database.Machine });
        if (verification.Exit != 0 || restore.Exit != 0 || Array.Find(restore.Started, start => start.Data == data)?.Found != saved)
        {
            session.Fail($"restore: {database.Name} has not got #{saved} back");
        }
    }

    private async Task FetchAsync(ListedUnit database)
    {
        string options = $"--path log --into {cluster.Folder}/fetched-{session.Steps.Count}";
        var fetch = await session.RunAsync(For("data restore", database, options) with { IsReading = true });
        if (fetch.Stopped.Any())
        {
            session.Fail("restore: --into has stopped a program");
        }
    }

    /// <summary>The machine of the database dies after a backup, and returns after the restore.</summary>
    private async Task LoseAsync(ListedUnit database)
    {
        string machine = database.Machine!;
        if (machine == cluster.Machines[0] || (await session.RunAsync(For("data backup", database))).Exit != 0)
        {
            return;
        }

        await session.CutPowerAsync(machine, TimeSpan.FromSeconds(60));
        string[] lost = [.. Sight.Units.Where(unit => unit.Text.Has("Backup=") && !Sight.Runs(unit)).Select(unit => unit.Name)];
        var restore = await session.RunAsync(new("data restore", $"--lost --force {machine}") { Units = lost });
        if (restore.Exit == 0 && !Sight.Runs(Sight.Find(database.Name)!))
        {
            session.Fail($"result: {database.Name} does not run after --lost");
        }

        await session.BootAsync();
    }

    private async Task MoveAsync(ListedUnit database)
    {
        var order = Move(database);
        var victim = (cluster.Machines[random.Next(1, 3)], TimeSpan.FromSeconds(random.Next(1, 20)));
        await session.RunAsync(order, random.Chance(50) ? victim : null);
        await session.BootAsync();
        await session.RunAsync(order);
    }

    private async Task AbortAsync(ListedUnit database)
    {
        await session.TypeAsync(Move(database) with { Interrupt = TimeSpan.FromSeconds(random.Next(2, 12)) });
        await session.RunAsync(For("data abort", database));
    }

    private async Task DrainAsync(ListedUnit database)
    {
        string machine = database.Machine!;
        await session.RunAsync(new("drain", $"--timeout 30s --with-data {machine}") { Machine = machine });
        await session.RunAsync(new("undrain", machine) { Machine = machine });
    }
}
