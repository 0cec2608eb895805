using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>Edits two applications and types every changing command, in an order that the seed chooses (README.md).</summary>
internal sealed class RandomUser
{
    private readonly IUserCluster _cluster;
    private readonly SeededRandom _random;
    private readonly UserOrders _orders;
    private readonly AppFiles[] _apps;
    private readonly bool _makesBackups;
    private readonly bool _reboots;
    private readonly bool _closes;
    private readonly TwoUsers? _two;
    private readonly PreviewUser? _guest;
    private readonly CarelessUser? _careless;

    /// <param name="isAlone">True: there is no second user, and no advice is followed.</param>
    public RandomUser(IUserCluster cluster, int seed, bool isAlone = false)
    {
        (_cluster, _random) = (cluster, new((ulong)seed));
        Session = new(cluster);
        _makesBackups = seed % 5 == 0;
        _reboots = seed % 3 == 1 && cluster.CanReboot;
        _closes = seed % 3 == 2;
        _orders = new(cluster, _random);
        _apps =
        [
            new(new("shop", _random, cluster), cluster, connectPort: 15432, hasGlobalUnit: _random.Chance(15)),
            new(new("blog", _random, cluster), cluster, connectPort: 16432, hasGlobalUnit: false),
        ];
        _two = isAlone ? null : new(Session, _orders, cluster, _random, _apps, app => Edit(app, edits: 2));
        _guest = isAlone || seed % 2 == 1 ? null : new(Session, cluster, new(~(ulong)seed), _apps);
        _careless = isAlone ? null : new(Session, cluster, new((ulong)seed << 32), app => Edit(app, edits: 2));
    }

    public UserSession Session { get; }

    private Sight Sight => Session.Sight;

    private bool HasFailed => Session.Faults.Count > 0;

    /// <summary>Ends after the move with the first fault.</summary>
    public async Task RunAsync(int moves)
    {
        await Session.TypeAsync(_orders.SetAllSecrets());
        foreach (var app in _apps)
        {
            Edit(app, edits: 7);
            await DeployAsync(app, forgetsApp: _random.Chance(12));
        }

        for (int move = 0; move < moves && !HasFailed; move++)
        {
            if (_guest is not null)
            {
                await _guest.MoveAsync();
            }

            // Most faults need several moves on the same units.
            var app = _apps[_random.Chance(80) ? 0 : 1];
            await (_two is null ? MoveAsync(app, _random.Next(100)) : MoveBothAsync(_two, app));
            await (_careless is null || HasFailed ? Task.CompletedTask : _careless.MoveAsync(app));
        }

        if (!HasFailed)
        {
            await RestoreMachinesAsync();
            await new Repair(Session, _orders, _cluster.Machines).RunAsync(_apps);
        }

        if (!HasFailed && Sight.Units.Any(EndpointCheck.HasPassword))
        {
            await ChangeUsersAsync();
        }

        if (!HasFailed && _reboots)
        {
            await RebootAsync();
        }

        if (!HasFailed && _makesBackups)
        {
            await new BackupMoves(Session, _orders, _cluster, _random, _apps[0]).RunAsync(_two);
        }

        if (!HasFailed && _guest is not null)
        {
            await _guest.EndAsync();
        }

        if (!HasFailed && _closes && Sight.Units.Any(unit => unit.Owner == _apps[0].Name))
        {
            await MaintainAsync(_apps[0]);
        }
    }

    /// <summary>The checks would take a paused timer for a fault, so they follow only when the application is open again.</summary>
    private async Task MaintainAsync(AppFiles app)
    {
        await Session.TypeAsync(new("maintenance", $"--app {app.Name} on") { App = app.Name });
        await Session.TypeAsync(UserOrders.Deploy(app, $"--app {app.Name}"));
        await Session.RunAsync(new("maintenance", $"--app {app.Name} off") { App = app.Name });
    }

    private async Task MoveBothAsync(TwoUsers two, AppFiles app)
    {
        // The blog has no global unit, whose machines would have different files while its deployment stands still.
        await (_random.Next(100) switch
        {
            < 30 => two.MeetAsync(),
            < 36 when Sight.HasAllMachines => two.HoldAsync(_apps[1], () => MoveAsync(_apps[0], _random.Next(70))),
            _ => MoveAsync(app, _random.Next(100)),
        });
        if (!HasFailed && _random.Chance(60))
        {
            await two.FollowAdviceAsync();
        }
    }

    /// <param name="choice">The moves below 70 concern nothing but the application.</param>
    private Task MoveAsync(AppFiles app, int choice) => choice switch
    {
        < 24 => ReleaseAsync(app),
        < 28 => DeployAsync(app, forgetsApp: _random.Chance(50)),
        < 35 => Session.RunAsync(_orders.Rollback(app)),
        < 37 => AbortAsync(app),
        < 38 => Session.RunAsync(UserOrders.RestartAll(app)),
        < 55 => WithAnyAsync(app, unit => !unit.IsTemplate, unit => Session.RunAsync(_orders.AnyFor(unit))),
        < 58 => Session.RunAsync(_orders.FromFile(app, Sight)),
        < 65 => WithAnyAsync(app, unit => unit.IsTemplate, ScaleAsync),
        < 70 => RecreateAsync(app),
        < 77 => WithAnyAsync(app, IsPlacedDatabase, unit => EvacuateAsync(app, unit)),
        < 80 => WithAnyAsync(app, unit => unit is { IsTemplate: false, Tag.Role: Role.Database }, ChooseDataAsync),
        < 86 => ChangeSecretAsync(app),
        < 90 => Session.RunAsync(_orders.ForMachines(Sight)),
        < 94 => CutPowerAsync(_cluster.Machines[_random.Next(1, 3)]),
        _ => RestoreMachinesAsync(),
    };

    private static bool IsPlacedDatabase(ListedUnit unit) => unit is { Tag.Role: Role.Database, Machine: not null };

    private Task WithAnyAsync(AppFiles app, Predicate<ListedUnit> fits, Func<ListedUnit, Task> move)
    {
        var units = Array.FindAll(Sight.UnitsOf(app.Name), unit => fits(unit) && !unit.Name.Has("-run-"));
        return units.Length == 0 ? ReleaseAsync(app) : move(_random.Of<ListedUnit>(units));
    }

    private void Edit(AppFiles app, int edits)
    {
        app.Design.Correct();
        for (int edit = 0; edit < edits; edit++)
        {
            app.Design.Edit();
        }

        if (_random.Chance(15))
        {
            app.Design.MakeMistake();
        }

        Session.Write(app);
    }

    private async Task ReleaseAsync(AppFiles app)
    {
        Edit(app, _random.Next(1, 4));
        var release = await DeployAsync(app, forgetsApp: _random.Chance(4));
        if (_random.Chance(25))
        {
            var rollback = await Session.RunAsync(_orders.Rollback(app));
            ResultCheck.JudgeRollback(release, rollback).ToList().ForEach(Session.Fail);
        }
    }

    private async Task<Step> DeployAsync(AppFiles app, bool forgetsApp = false)
    {
        bool adopts = Sight.UnitsOf(app.Name).Any(unit => unit.Owner is null) && _random.Chance(80);
        string options = forgetsApp ? "" : $"--app {app.Name} {_orders.Maybe(80, "--prune")} {(adopts ? "--adopt" : "")}";
        bool losesMachine = Sight.Off is null && Session.Held is null && _random.Chance(4);
        var victim = (_cluster.Machines[_random.Next(1, 3)], TimeSpan.FromSeconds(_random.Next(1, 10)));
        var order = UserOrders.Deploy(app, $"{options} {_orders.Maybe(12, "--surge")}");
        var step = await Session.AbandonAsync(await Session.RunAsync(order, losesMachine ? victim : null));
        var failed = Array.Find(step.Started, start => start.Tag is { Role: Role.Job, IsFaulty: true });
        if (Sight.Find(failed?.Unit) is { } job && _random.Chance(70))
        {
            await Session.RunAsync(_orders.SettleJob(job));
            await Session.RunAsync(step.Order);
        }

        if (step.Exit == 0 && Sight.Off is null && _random.Chance(40))
        {
            var again = await Session.RunAsync(UserOrders.Deploy(app, options));
            if (again.Exit != 0 || again.Stopped.Any(start => Sight.TakesUnits(start.Machine)))
            {
                Session.Fail("again: the same deployment fails or stops a unit");
            }
        }

        return step;
    }

    private async Task AbortAsync(AppFiles app)
    {
        Edit(app, edits: 2);
        var deploy = UserOrders.Deploy(app, $"--app {app.Name} --prune");
        await Session.TypeAsync(deploy with { Interrupt = TimeSpan.FromSeconds(_random.Next(2, 9)) });
        await Session.RunAsync(_orders.Rollback(app) with { Interrupt = TimeSpan.FromMinutes(10) });
    }

    private async Task ScaleAsync(ListedUnit template)
    {
        if (_random.Chance(40))
        {
            await Session.RunAsync(_orders.AddInstance(template));
        }

        await Session.RunAsync(_orders.Scale(template));
    }

    private async Task RecreateAsync(AppFiles app)
    {
        await (_random.Chance(50)
            ? Session.RunAsync(UserOrders.DestroyAll(app, Sight))
            : WithAnyAsync(app, IsPlacedDatabase, unit => Session.RunAsync(_orders.For("destroy", unit))));
        await DeployAsync(app);
    }

    /// <summary>Does what a recovery script does when the machine of a database is drained or dead.</summary>
    private async Task EvacuateAsync(AppFiles app, ListedUnit database)
    {
        string machine = database.Machine!;
        await (machine == _cluster.Machines[0] || _random.Chance(60) ? Session.RunAsync(_orders.Drain(machine)) : CutPowerAsync(machine));
        await (_random.Chance(70) ? ReloadAsync(database) : RecreateAsync(app));
        if (_random.Chance(60))
        {
            await RestoreMachinesAsync();
            await (_random.Chance(50) ? ReloadAsync(database) : ChooseDataAsync(database));
        }
    }

    private async Task ReloadAsync(ListedUnit unit)
    {
        await Session.RunAsync(_orders.For("unload", unit));
        await Session.RunAsync(_orders.For("start", unit));
    }

    private async Task ChooseDataAsync(ListedUnit database) => await Session.RunAsync(_orders.ChooseData(database, Sight));

    private async Task ChangeSecretAsync(AppFiles app)
    {
        string name = _random.Of($"{app.Name}-key", AppDesign.SharedSecret);
        if (_random.Chance(30))
        {
            await Session.RunAsync(new("secret rm", name) { Secret = (name, "") });
        }

        var order = _orders.SetSecret(name);
        var template = Array.Find(Sight.UnitsOf(app.Name), unit => unit is { IsTemplate: true, Tag.Role: Role.Web });
        await (template is not null && _random.Chance(50) ? StartDuringAsync(order, template) : Session.RunAsync(order));
    }

    private async Task ChangeUsersAsync()
    {
        var step = await Session.RunAsync(_orders.SetUsers("bob:second"));
        if (step.Exit != 0 || step.Stopped.Any(start => start.Tag.Role == Role.Web))
        {
            Session.Fail("password: a new value fails or stops a unit");
        }
    }

    /// <summary>A unit that is created during the change of a secret can miss the new value.</summary>
    private async Task StartDuringAsync(Order change, ListedUnit template)
    {
        var changing = Session.TypeAsync(change);
        await _cluster.PauseAsync(TimeSpan.FromSeconds(_random.Next(1, 4)));
        await Session.TypeAsync(_orders.AddInstance(template));
        bool isSet = (await changing).Exit == 0;
        var secret = isSet ? change.Secret : change.Secret with { Value = "" };
        await Session.RunAsync(new("status", "") { Secret = secret });
        await Session.RunAsync(UserOrders.DeploySecret(secret));
    }

    private async Task RebootAsync()
    {
        var order = new Order("reboot", $"--timeout 60s {_random.Of("--all", _cluster.Machines[1], _cluster.Machines[2])}");
        await (_two is not null && _random.Chance(50) ? _two.MeetAsync(order) : Session.RunAsync(order));
    }

    private async Task CutPowerAsync(string machine)
    {
        await Session.BootAsync();
        await Session.CutPowerAsync(machine, TimeSpan.FromSeconds(_random.Of(1, 40, 40)));
        if (_random.Chance(25))
        {
            await Session.RunAsync(new("forget-machine", machine));
        }
    }

    private async Task RestoreMachinesAsync()
    {
        await Session.BootAsync();
        foreach (string machine in _cluster.Machines.Where(Sight.Drained.Contains))
        {
            await Session.RunAsync(new("undrain", machine) { Machine = machine });
        }
    }
}
