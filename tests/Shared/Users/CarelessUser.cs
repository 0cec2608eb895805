using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>The moves that go wrong if fleet guesses from names or from its history what a user has meant.</summary>
/// <param name="random">Its own numbers, so that the other users make the same choices without it.</param>
/// <param name="edit">Changes the files of an application.</param>
internal sealed class CarelessUser(UserSession session, IUserCluster cluster, SeededRandom random, Action<AppFiles> edit)
{
    /// <summary>This outlasts the ticket of a command.</summary>
    private static readonly TimeSpan _sleep = TimeSpan.FromSeconds(45);

    private readonly UserOrders _orders = new(cluster, random);

    public Task MoveAsync(AppFiles app) => random.Next(100) switch
    {
        < 6 => DestroyTemplateAsync(app),
        < 16 => ReuseNameAsync(app),
        < 24 when cluster.CanSleep && session.Sight.HasAllMachines => SleepAsync(app),
        _ => Task.CompletedTask,
    };

    /// <summary>A simulation has one thread, which must not wait for the pool.</summary>
    private static void Write(string path, UserFile file) => File.WriteAllText(path, file.Content);

    private async Task DestroyTemplateAsync(AppFiles app)
    {
        if (Array.FindAll(session.Sight.UnitsOf(app.Name), unit => unit.IsTemplate) is not [_, ..] templates)
        {
            return;
        }

        var template = random.Of<ListedUnit>(templates);
        var order = _orders.For("destroy", template);

        // With --app, a template stands for its instances too.
        var instances = session.Sight.Units.Where(unit => order.Arguments.Has("--app") && unit.IsInstanceOf(template));
        await session.RunAsync(order with { Units = [template.Name, .. instances.Select(unit => unit.Name)] });
        if (random.Chance(40))
        {
            await session.RunAsync(UserOrders.DestroyAll(app, session.Sight));
        }
    }

    /// <summary>Deploys a file from an old checkout, beside the one that has replaced it.</summary>
    private async Task ReuseNameAsync(AppFiles app)
    {
        // A timer or socket cannot work without its service.
        if (Array.FindAll(app.Former, file => file.Tag.Role is not (Role.Trigger or Role.Triggered)) is not [_, ..] former)
        {
            return;
        }

        var file = random.Of<UserFile>(former);
        string path = Path.Combine(Directory.CreateDirectory(Path.Combine(cluster.Folder, "old")).FullName, file.Name);
        Write(path, file);
        await session.RunAsync(UserOrders.DeployAlone(app, file, path));
    }

    /// <summary>A command sleeps between two requests, while a later one for the same application runs.</summary>
    private Task SleepAsync(AppFiles app)
    {
        var template = Array.Find(session.Sight.UnitsOf(app.Name), unit => unit.IsTemplate);
        var earlier = random.Of<Func<Order>>(Release, Release, () => _orders.Rollback(app), Destroy, Scale)();
        var sleeping = earlier with { Sleep = (random.Next(1, 16), _sleep), Interrupt = TimeSpan.FromMinutes(10) };
        session.Note($"# the next command sleeps before its request {sleeping.Sleep.Value.Request}");
        return session.RunTogetherAsync(sleeping, TimeSpan.FromSeconds(20), random.Of<Func<Order>>(Release, Release, Destroy));

        Order Scale() => template is null ? Release() : _orders.Scale(template);

        Order Destroy() => UserOrders.DestroyAll(app, session.Sight);

        Order Release()
        {
            edit(app);
            return UserOrders.Deploy(app, $"--app {app.Name} --prune");
        }
    }
}
