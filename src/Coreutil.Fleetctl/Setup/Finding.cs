namespace Coreutil.Fleetctl.Setup;

/// <summary>Something that the survey has found on a host.</summary>
/// <param name="IsFault">The cluster would not work, so nothing is changed. All else is a note.</param>
/// <param name="Commands">They mend it, if root runs them on that host.</param>
internal sealed record Finding(HostSurvey Host, string Text, bool IsFault, params string[] Commands)
{
    /// <summary>The commands need the internet, so all others run on all hosts before them.</summary>
    public bool IsDownload { get; init; }

    /// <summary>Returns one command for the user's computer that mends all it can on all hosts, or null if it can mend nothing.</summary>
    public static string? FormatCommands(IEnumerable<Finding> findings)
    {
        var curable = findings.Where(finding => finding.Commands.Length > 0).OrderBy(finding => finding.IsDownload);
        var byHost = curable.GroupBy(finding => (finding.Host, finding.IsDownload));
        string[] lines = [.. byHost.Select(ofHost => Format(ofHost.Key.Host, ofHost.SelectMany(finding => finding.Commands)))];
        return lines.Length == 0 ? null : $"    {string.Join(" &&\n    ", lines)}";

        static string Format(HostSurvey survey, IEnumerable<string> commands) =>
            survey.Host.FormatAsRoot(commands.Distinct(), survey.Has("short-path"));
    }

    public override string ToString() => $"{Host.Name}: {Text}";
}
