using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Applets.Etcdctl3;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// Gives etcdctl3 a call that etcdctl has refused, if it has a command or a flag of etcdctl 3. Both have the same name upstream,
/// so a job with <c>snapshot save</c> finds this one.
/// </summary>
internal sealed class HandOver(AppletContext context, IReadOnlyList<string> arguments)
{
    /// <summary>Returns null if the call is not one of etcdctl 3.</summary>
    /// <param name="path">The commands of etcdctl up to the refusal.</param>
    /// <param name="flag">The refused flag, if it was one.</param>
    public CommandLineReading? Try(ImmutableArray<Command> path, string? flag)
    {
        var applet = Etcdctl3Applet.Declaration;
        var root = applet.CreateCommand(context);
        string[] rest = WithoutStrict();
        var (given, stop) = Etcdctl3Style.Parse(root, [.. rest]);
        bool isValidThere = stop is null && given.Path[^1] is Verb;
        bool isNewFlag = flag is not null && GoFlags.Find(path[^1], flag) is null && HasFlag(root, path, flag);
        return isValidThere || isNewFlag || NamesNewCommand(path[0], root)
            ? new CommandLineReading.Chosen(cancel => applet.Style.InvokeAsync(root, context, rest, cancel))
            : null;
    }

    /// <summary>Runs a call that etcdctl takes, but that may depend on <see cref="Etcd3Settings"/>. Returns null if it does not.</summary>
    public async Task<int?> TryForSettingsAsync(IReadOnlyList<string> endpoints, CancellationToken cancel)
    {
        var applet = Etcdctl3Applet.Declaration;
        var root = applet.CreateCommand(context);
        string[] rest = WithoutStrict();
        var (given, stop) = Etcdctl3Style.Parse(root, [.. rest]);
        if (stop is not null || given.Path[^1] is not Verb || !await new Etcd3Settings(context, given).AreNeededAsync(endpoints, cancel))
        {
            return null;
        }

        return await applet.Style.InvokeAsync(root, context, rest, cancel);
    }

    private string[] WithoutStrict() => [.. arguments.Where((word, place) => word != "--strict" || arguments.Take(place).Contains("--"))];

    private static Command? Find(Command? parent, string name) => parent?.Subcommands.FirstOrDefault(child => child.Name == name);

    private static bool HasFlag(Command root, ImmutableArray<Command> path, string flag)
    {
        var same = path.Skip(1).Aggregate((Command?)root, (parent, child) => Find(parent, child.Name));
        return same is not null && (GoFlags.Find(same, flag) ?? GoFlags.Find(root, flag)) is not null;
    }

    /// <summary>It skips all other words, because a wrong flag before the command must not hide it.</summary>
    private bool NamesNewCommand(Command older, Command? newer)
    {
        foreach (string word in arguments)
        {
            if (Find(older, word) is { } known)
            {
                (older, newer) = (known, Find(newer, word));
            }
            else if (Find(newer, word) is not null)
            {
                return true;
            }
        }

        return false;
    }
}
