using System.Net;
using System.Text.RegularExpressions;
using Coreutil.Fleetctl.Setup;

namespace Coreutil.Tests.Applets.Fleetctl;

/// <summary>Makes plans for hosts n1, n2 and so on. A host is written as the facts that differ from those of an empty server.</summary>
internal sealed class SketchedHosts : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("release").FullName;

    public SketchedHosts(string version = "0.10.0")
    {
        string[] archives =
            ["coreutil-0.5.0-linux-arm64.tar.gz", "coreutil-0.5.0-linux-x64.tar.gz", $"coreutil-{version}-linux-x64.tar.gz"];
        foreach (string name in archives.SelectMany(one => (string[])[one, $"{one}.sha256", "install.sh"]))
        {
            File.WriteAllText($"{_directory}/{name}", "\uFEFFsum  name\r\n");
        }
    }

    public string? Network { get; set; }

    public string Options { get; set; } = "";

    public static string[] FaultsOf(SetupPlan plan) => [.. plan.Examine().Where(one => one.IsFault).Select(one => $"{one}")];

    public static string[] WarningsOf(SetupPlan plan) => [.. plan.Examine().Where(one => !one.IsFault).Select(one => $"{one}")];

    /// <summary>Returns the number of the host and the first word of each step, as in "1 install,1 begin".</summary>
    public static async Task<string> ListStepsAsync(SetupPlan plan)
    {
        var screen = new Screen();
        await new SetupRun(plan, screen.Context, CancellationToken.None).RunAsync(isDryRun: true);
        return string.Join(',', Regex.Matches(screen.Output, @"n(\d): (\w+)").Select(step => step.Result("$1 $2")));
    }

    public SetupPlan Plan(params string[] hosts) => new(
        [.. hosts.Select(SurveyOf)],
        Release.ReadDirectory(new(_directory, new Screen().Context)),
        Network is null ? null : IPNetwork.Parse(Network),
        new(Options.Split(' ', StringSplitOptions.RemoveEmptyEntries)));

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static HostSurvey SurveyOf(string facts, int index)
    {
        string[] lines = $"{facts};id={index + 1};address=10.0.0.{index + 1};processor=x86_64;has=systemd;has=tar;has=gzip".Split(';');
        lines = lines.Contains("no-nft") ? lines : [.. lines, "has=nft"];
        return new(new(new() { Tunnel = $"n{index + 1}" }, new Screen().Context), lines.Contains("worker"), lines);
    }
}
