using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Adds to a deployment what changes no unit file: its commit, its message, its end, and what it shares.</summary>
internal sealed class ReleaseLabels
{
    private readonly Option<string?> _message = new("--message", "-m") { Description = "A message for 'fleetctl history'" };
    private readonly Option<string?> _expire = new("--expire")
    {
        Description = "Remove a new application and its data this long after its last deployment: a time such as 72h, or never",
    };

    private readonly Option<string[]> _shares = new("--share")
    {
        Description = "Hosts, services, secrets and directories of other applications that this one uses on purpose. It is remembered",
    };

    private readonly Option<bool> _isIsolated = new("--isolated")
    {
        Description = "Refuse an application that shares more than --share has named, as is done for each preview",
    };

    public ReleaseLabels(Command command) => Array.ForEach<Option>([_message, _expire, _shares, _isIsolated], command.Add);

    /// <param name="path">One of the deployed files or directories.</param>
    public DeployRequest Apply(DeployRequest request, ParseResult parsed, string path) => request with
    {
        Commit = FindCommit(Path.GetFullPath(path)),
        Message = parsed.GetValue(_message) is { } text ? Shorten(PlainText.Of(text.Trim().Split('\r', '\n')[0])) : null,
        Shares = parsed.GetValue(_shares) is [_, ..] lists ? [.. lists.SelectMany(SplitNames)] : null,
        IsIsolated = parsed.GetValue(_isIsolated) ? true : null,
        Expire = parsed.GetValue(_expire) switch
        {
            null => null,
            "never" => TimeSpan.Zero,
            [.., >= 'a'] time when TimeSpanText.TryParse(time, out var lifetime) && lifetime > TimeSpan.Zero => lifetime,
            var other => throw new FleetApiException($"--expire takes a time with its unit, such as 72h or 3d, or never, not '{other}'"),
        },
    };

    private static IEnumerable<string> SplitNames(string list) =>
        list.Split(',', StringSplitOptions.TrimEntries).Select(Path.TrimEndingDirectorySeparator);

    /// <summary>A pipeline passes the message of a commit, whose length must not fail a release.</summary>
    private static string Shorten(string line) =>
        string.Concat(line.Take(DeployPlan.MaxMessage - (char.IsLowSurrogate(line.ElementAtOrDefault(DeployPlan.MaxMessage)) ? 1 : 0)));

    /// <summary>Returns null outside a checkout, and without git.</summary>
    private static string? FindCommit(string path)
    {
        if (!Path.Exists(Path.Combine(path, ".git")))
        {
            return Path.GetDirectoryName(path) is { } parent ? FindCommit(parent) : null;
        }

        return PosixShell.TryRun($"git -C {ShellWord.Quote(path)} describe --always --dirty --exclude='*'");
    }
}
