using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>The moves in which a second user acts while an operation of the first one is under way.</summary>
/// <param name="edit">Changes the files of an application.</param>
internal sealed class TwoUsers(
    UserSession session, UserOrders orders, IUserCluster cluster, SeededRandom random, AppFiles[] apps, Action<AppFiles> edit)
{
    private readonly AdviceCheck _advice = new(session, random, cluster.Machines);

    private Sight Sight => session.Sight;

    /// <summary>Any operation meets any command, for the same application or the other one, also at the same moment.</summary>
    public Task MeetAsync(Order? first = null)
    {
        var (own, other) = (random.Of<AppFiles>(apps), random.Of<AppFiles>(apps));
        var operation = first ?? AnyOperation(own);

        // fleetctl must have read the files before the other user edits them.
        var delay = TimeSpan.FromSeconds(own == other ? random.Next(2, 6) : random.Of(0, 0, 1, 2, 4));
        return session.RunTogetherAsync(operation, delay, () => random.Chance(50) ? AnyOperation(other) : AnyCommand(other));
    }

    /// <summary>A deployment stands still in its first batch while the other user works. Its user then aborts it as advised.</summary>
    public async Task HoldAsync(AppFiles app, Func<Task> work)
    {
        var order = random.Next(4) switch
        {
            0 => orders.Rollback(app),
            1 => orders.SetSecret($"{app.Name}-key"),
            _ => Release(app),
        };
        order = order with { Arguments = order.Arguments.Replace("--wait 1s", "--wait 1h", StringComparison.Ordinal) };

        // A batch that is not healthy has failed and is restored by then.
        var held = await session.RunAsync(order with { Interrupt = TimeSpan.FromSeconds(90) });
        if (held.Output.Split('\n').FirstOrDefault(line => line.Has("--abort")) is { } advice)
        {
            session.Held = order;
            await work();
            session.Held = null;
            await _advice.FollowAsync(advice);
        }
    }

    /// <summary>Follows the advice of the last command, or asks why a database does not run.</summary>
    public async Task FollowAdviceAsync()
    {
        var down = Array.Find(Sight.Units, unit => unit is { Tag.Role: Role.Database, IsLaunched: true } && !Sight.Runs(unit));
        if (down is not null && random.Chance(50))
        {
            await _advice.FollowAsync((await session.TypeAsync(new("why", down.Name))).Output);
        }
        else if (session.Steps[^1] is { Other: null } last)
        {
            // The advice during a wait ends with that wait.
            await _advice.FollowAsync(string.Join('\n', last.Output.Split('\n').Where(line => !WaitCheck.HasWaited(line))));
        }
    }

    private Order Release(AppFiles app)
    {
        edit(app);
        return UserOrders.Deploy(app, $"--app {app.Name} --prune");
    }

    private Order AnyOperation(AppFiles app) => random.Next(12) switch
    {
        < 2 => orders.Rollback(app) with { Interrupt = TimeSpan.FromMinutes(10) },
        < 4 => orders.SetSecret(random.Of($"{app.Name}-key", AppDesign.SharedSecret)),
        < 5 => UserOrders.RestartAll(app),
        < 6 => orders.ForMachines(Sight),
        < 7 when FindAny(app, unit => unit.IsTemplate) is { } template => orders.Scale(template),
        _ => Release(app),
    };

    private Order AnyCommand(AppFiles app) => random.Next(12) switch
    {
        < 1 => new("rollback", $"--abort --app {app.Name}") { App = app.Name, Interrupt = TimeSpan.FromMinutes(10) },
        < 2 => UserOrders.DestroyAll(app, Sight),
        < 3 when Sight.Drained.Min() is { } machine => new("undrain", machine) { Machine = machine },
        < 4 when FindAny(app, unit => unit is { IsTemplate: false, Tag.Role: Role.Database }) is { } one => orders.ChooseData(one, Sight),
        < 5 when FindAny(app, unit => unit.IsTemplate) is { } template => orders.AddInstance(template),
        < 10 when FindAny(app, unit => !unit.IsTemplate) is { } unit => orders.AnyFor(unit),
        _ => orders.FromFile(app, Sight),
    };

    private ListedUnit? FindAny(AppFiles app, Predicate<ListedUnit> fits)
    {
        var units = Array.FindAll(Sight.UnitsOf(app.Name), unit => fits(unit) && !unit.Name.Has("-run-"));
        return units.Length == 0 ? null : random.Of<ListedUnit>(units);
    }
}
