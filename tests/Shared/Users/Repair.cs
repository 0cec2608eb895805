using System.Text.RegularExpressions;

namespace Coreutil.Tests.Shared.Users;

/// <summary>The end of each story: no command may have led to a state in which correct files cannot be deployed.</summary>
internal sealed partial class Repair(UserSession session, UserOrders orders, IReadOnlyList<string> machines)
{
    private const int Attempts = 6;

    public async Task RunAsync(AppFiles[] apps)
    {
        foreach (var app in apps)
        {
            app.Design.Correct();
            session.Write(app);
            if (!await TryDeployAsync(app))
            {
                session.Fail($"stuck: the files of {app.Name} cannot be deployed");
                return;
            }
        }
    }

    [GeneratedRegex(@"waits for its data .*? data use (?<unit>[^-]\S+) (?<machine>\w+)'")]
    private static partial Regex OpenChoice();

    /// <summary>No deployment removes a sticky unit, except in a rename. So the user must destroy one that it no longer wants.</summary>
    private bool IsInTheWay(ListedUnit unit, AppFiles app, string error)
    {
        bool hasUnloadedDatabase = session.Sight.UnitsOf(app.Name)
            .Any(other => other is { Tag.Role: Role.Database, IsTemplate: false, Desired: "inactive" });
        if (unit.Tag.Role == Role.Database)
        {
            // The user has deployed it from an old checkout while its successor was unloaded.
            bool isOfOldFile = hasUnloadedDatabase && app.Former.Any(file => file.Tag == unit.Tag) && unit.IsLaunched;

            // Only one instance can hand its copy to a plain unit.
            bool isSurplus = unit.Name.Has("@") && !unit.Name.Has("@1.") && error.Has($"with {unit.Name}, but each machine has its own");
            return isSurplus || isOfOldFile || error.Has($"destroy {unit.Name}")
                || (error.Has(unit.Name) && error.Has("Choose the instances yourself"));
        }

        return error.Has(unit.Name) && !app.Files.Any(file => file.Tag.Role == unit.Tag.Role && file.Tag.Data == unit.Tag.Data);
    }

    private Order? FindChoice(AppFiles app, string error)
    {
        if (OpenChoice().Match(error) is not { Success: true, Groups: var advice })
        {
            return null;
        }

        string unit = advice["unit"].Value;
        string machine = machines.First(id => id.Has(advice["machine"].Value));
        return new("data use", $"{unit} {machine}") { App = app.Name, Units = [unit], Machine = machine };
    }

    private async Task<bool> TryDeployAsync(AppFiles app)
    {
        for (int attempt = 0; attempt < Attempts; attempt++)
        {
            var step = await session.RunAsync(UserOrders.Deploy(app, $"--app {app.Name} --prune --adopt --max-unavailable 3"));
            step = await session.AbandonAsync(step);
            if (step.Exit == 0)
            {
                return true;
            }

            var found = session.Sight.Units.Select(unit => FindRemedy(unit, app, step.Output)).Prepend(FindChoice(app, step.Output));
            Order[] remedies = [.. found.OfType<Order>()];
            if (remedies.Length == 0)
            {
                return false;
            }

            foreach (var remedy in remedies)
            {
                await session.RunAsync(remedy);
            }
        }

        return false;
    }

    /// <summary>The user takes back only what it has done by hand, and decides what fleet must not: about jobs and data.</summary>
    private Order? FindRemedy(ListedUnit unit, AppFiles app, string error)
    {
        if (unit.Owner is null)
        {
            return orders.For("destroy", unit);
        }

        if (unit.Owner != app.Name || unit.IsTemplate)
        {
            return null;
        }

        if (unit.Tag.Data.Length > 0 && IsInTheWay(unit, app, error))
        {
            return orders.For("destroy", unit);
        }

        // A service that the user has started by hand keeps its socket from being replaced.
        if (error.Has($"or run 'fleetctl stop {unit.Name}'"))
        {
            return orders.For("stop", unit);
        }

        if (error.Has($"so destroy {unit.Name} first"))
        {
            return orders.For("destroy", unit);
        }

        // Pruning comes last, so instances that the user has added on all machines leave none for a unit that conflicts with them.
        if (app.Files.All(file => file.Tag != unit.Tag) && error.Has($"conflict with locally-scheduled Unit({unit.Name})"))
        {
            return orders.For("destroy", unit);
        }

        if (unit.Tag.Role == Role.Triggered)
        {
            return unit.Desired == "inactive" ? orders.For("load", unit) : null;
        }

        if (!unit.IsLaunched)
        {
            return orders.For("start", unit);
        }

        bool isAdvised = error.Has($"restart {unit.Name}") || error.Has($"mark-done {unit.Name}");
        return unit.Tag.Role == Role.Job && isAdvised ? orders.SettleJob(unit) : null;
    }
}
