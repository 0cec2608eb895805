using Coreutil.Core.CommandLine;

namespace Coreutil.Fleet.Messages;

/// <summary>Spells the commands of fleetctl that messages advise, so that a user can paste each one into a shell.</summary>
public static class Hint
{
    /// <summary>Returns a command in quotes, for the middle of a sentence.</summary>
    public static string Of(string command, params IEnumerable<string?> arguments) => ShellWord.InSentence(Line(command, arguments));

    /// <param name="command">The fixed words, such as <c>data restore --force</c>.</param>
    /// <param name="arguments">The names from the cluster or from the user. Null is left out.</param>
    public static string Line(string command, params IEnumerable<string?> arguments) => ShellWord.Line($"fleetctl {command}", arguments);

    /// <summary>Like <see cref="Of"/>, for a command that needs <c>--app</c> if there is an application.</summary>
    public static string ForApp(string? app, string command, params IEnumerable<string?> arguments) =>
        app is null ? Of(command, arguments) : Of($"{command} --app", arguments.Prepend(app));
}
