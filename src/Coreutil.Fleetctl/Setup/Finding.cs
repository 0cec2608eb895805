namespace Coreutil.Fleetctl.Setup;

/// <summary>Something that the survey has found on a host.</summary>
/// <param name="IsFault">The cluster would not work, so nothing is changed. All else is a warning.</param>
/// <param name="Commands">They mend it, if root runs them on that host.</param>
internal sealed record Finding(HostSurvey Host, string Text, bool IsFault, params string[] Commands)
{
    /// <summary>Returns one command for the user's computer that mends all it can on all hosts, or null if it can mend nothing.</summary>
    public static string? FormatCommands(IEnumerable<Finding> findings)
    {
        var byHost = findings.Where(finding => finding.Commands.Length > 0).GroupBy(finding => finding.Host);
        string[] lines = [.. byHost.Select(ofHost => Format(ofHost.Key, ofHost.SelectMany(finding => finding.Commands)))];
        return lines.Length == 0 ? null : $"    {string.Join(" &&\n    ", lines)}";

        static string Format(HostSurvey survey, IEnumerable<string> commands) =>
            survey.Host.FormatAsRoot(commands.Distinct(), survey.Has("short-path"));
    }

    public override string ToString() => $"{Host.Name}: {Text}";
}
