using System.Text.RegularExpressions;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>The user pastes the commands that fleet advises, and none of them is refused.</summary>
internal sealed partial class AdviceCheck(UserSession session, SeededRandom random, IReadOnlyList<string> machines)
{
    private static readonly string[] _reading = ["why", "history", "data list", "secret list", "list-units", "list-unit-files"];

    private static readonly string[] _changing =
    [
        "rollback", "start", "stop", "load", "unload", "destroy", "restart", "mark-done", "secret deploy", "data use", "data restore",
        "data move",
    ];

    /// <summary>Pastes each command that only reads. The others exclude each other, so the seed chooses one of them.</summary>
    public async Task FollowAsync(string output)
    {
        Order[] advised = [.. Command().Matches(output).Select(found => found.Groups[1].Value).Distinct().Select(Parse)];
        foreach (var order in advised.Where(order => _reading.Contains(order.Verb)))
        {
            if ((await session.TypeAsync(order)).Output.StartsWith("Error", StringComparison.Ordinal))
            {
                session.Fail($"advice: '{order}' is refused");
            }
        }

        var changes = Array.FindAll(advised, order => _changing.Contains(order.Verb) && order.Arguments.Length > 0);
        if (changes.Length == 0)
        {
            return;
        }

        var chosen = random.Of<Order>(changes);
        if (await AbortsFinishedDeploymentAsync(chosen))
        {
            return;
        }

        var step = await session.RunAsync(chosen);
        if (IsRefused(step) && !DestroysExpiredPreview(step))
        {
            session.Fail($"advice: '{chosen}' is refused");
        }
    }

    /// <summary>A preview with the short life can end by itself before the user pastes the advice, which names that deadline.</summary>
    private bool DestroysExpiredPreview(Step step)
    {
        if (step.Order is not { Verb: "destroy", App: PreviewUser.App } || !step.Output.Has("there is no application"))
        {
            return false;
        }

        var deployments = session.Steps.SelectMany(one => one.Parts).Where(one => one.Order is { Verb: "deploy", App: PreviewUser.App });
        return deployments.LastOrDefault(one => !IsRefused(one))?.Order.Arguments.Has($"--expire {PreviewUser.ShortLife} ") == true;
    }

    /// <summary>A deployment goes on after Ctrl-C, so its user looks at the history before an abort, as the advice says.</summary>
    private async Task<bool> AbortsFinishedDeploymentAsync(Order order)
    {
        if (!order.Arguments.Has("--abort"))
        {
            return false;
        }

        string number = order.Arguments.Split(' ')[^1];
        var (_, history) = await session.TypeAsync(new("history", "--no-legend --fields=number,state"));
        return history.Split('\n').Any(row => row.Split('\t', StringSplitOptions.RemoveEmptyEntries).SequenceEqual([number, "done"]));
    }

    /// <summary>A command that has begun may still fail, as the restart of a broken job does.</summary>
    private static bool IsRefused(Step step) => step is { Exit: 1, Started: [] } && Refusal().IsMatch(step.Output);

    /// <summary>Leaves out a command with a placeholder, one that only names an operation, and the later steps of a sequence.</summary>
    [GeneratedRegex("(?<!' and |, run |then run |end of |behind |Aborted )'fleetctl ([^'A-Z]+)'(?! is under way| takes it)")]
    private static partial Regex Command();

    [GeneratedRegex(@"\A(Error (?!waiting)|Unable)")]
    private static partial Regex Refusal();

    private Order Parse(string line)
    {
        string[] words = line.Split(' ');
        int length = words[0] is "data" or "secret" ? 2 : 1;
        string[] units = Array.FindAll(words, word => word.Has("."));
        string? app = units.Select(unit => session.Sight.Find(unit)?.Tag.App).FirstOrDefault();
        return new(string.Join(' ', words[..length]), string.Join(' ', words[length..]))
        {
            App = app ?? words.SkipWhile(word => word != "--app").ElementAtOrDefault(1),
            Units = units,
            Machine = words[0] == "data" ? machines.FirstOrDefault(id => id.StartsWith(words[^1], StringComparison.Ordinal)) : null,
            Secret = words[0] == "secret" ? (words[^1], "") : default,
            Interrupt = TimeSpan.FromSeconds(words[0] is "start" or "load" or "restart" ? 40 : 400),
        };
    }
}
