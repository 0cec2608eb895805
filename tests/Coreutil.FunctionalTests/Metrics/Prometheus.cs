using System.Text.Json;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Metrics;

/// <summary>Debian's Prometheus on loopback, with the packaged alert rules.</summary>
internal sealed partial class Prometheus(Daemon daemon, string url) : IAsyncDisposable
{
    public static string RulesFile => Path.Combine(Published.Root, "packaging", "prometheus", "alerts.yml");

    public static IEnumerable<string> AlertNames => AlertName().Matches(File.ReadAllText(RulesFile)).Select(name => name.Groups[1].Value);

    /// <summary>Returns the path of prometheus or promtool. Skips the test if it is missing.</summary>
    public static string Find(string program) => PeerFiles.Cached($"prometheus/usr/bin/{program}");

    /// <summary>Scrapes the targets as one job. A rule that waits for one minute waits for two seconds here.</summary>
    public static async Task<Prometheus> StartAsync(string directory, params string[] targets)
    {
        Directory.CreateDirectory(directory);
        string rules = await File.ReadAllTextAsync(RulesFile);
        await File.WriteAllTextAsync($"{directory}/alerts.yml", rules.Replace("for: 1m\n", "for: 2s\n", StringComparison.Ordinal));
        await File.WriteAllTextAsync($"{directory}/prometheus.yml", $$"""
            global: { scrape_interval: 1s, evaluation_interval: 500ms }
            rule_files: [alerts.yml]
            scrape_configs:
              - job_name: coreutil
                static_configs:
                  - targets: ["{{string.Join("\", \"", targets)}}"]
            """);
        string address = $"127.0.0.1:{FreePorts.Next()}";
        string[] arguments =
            [$"--config.file={directory}/prometheus.yml", $"--storage.tsdb.path={directory}/data", $"--web.listen-address={address}"];
        var started = await Daemon.StartAsync(Find("prometheus"), arguments, () => Daemon.SucceedsAsync($"http://{address}/-/ready"));
        return new(started, $"http://{address}");
    }

    /// <summary>Waits until the alerts that fire are exactly those with these summaries.</summary>
    public async Task UntilFiringAsync(params string[] summaries)
    {
        string[] firing = [];
        try
        {
            await daemon.UntilAsync(
                async () => (firing = await ReadFiringAsync()).SequenceEqual(summaries.Order(StringComparer.Ordinal)),
                TimeSpan.FromSeconds(90),
                $"the alerts are not: {string.Join(" | ", summaries)}");
        }
        finally
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"firing: {string.Join(" | ", firing)}");
        }
    }

    public ValueTask DisposeAsync() => daemon.DisposeAsync();

    private async Task<string[]> ReadFiringAsync()
    {
        using var answer = JsonDocument.Parse(await Daemon.Http.GetStringAsync(new Uri($"{url}/api/v1/alerts")));
        var summaries = answer.RootElement.GetProperty("data").GetProperty("alerts").EnumerateArray()
            .Where(alert => alert.GetProperty("state").GetString() == "firing")
            .Select(alert => alert.GetProperty("annotations").GetProperty("summary").ToString());
        return [.. summaries.Order(StringComparer.Ordinal)];
    }

    [GeneratedRegex(@"- alert: (\w+)")]
    private static partial Regex AlertName();
}
