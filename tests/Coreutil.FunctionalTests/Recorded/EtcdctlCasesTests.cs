using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Recorded;

/// <summary>Runs the recorded commands of upstream etcdctl, and compares exit code, output and errors.</summary>
public sealed partial class EtcdctlCasesTests : IDisposable
{
    /// <summary>What the wrong call of a case gives here, from what etcdctl 2.3 has printed (docs/reference/differences.md).</summary>
    private static readonly Dictionary<string, Func<Printed, Printed>> _corrections = new()
    {
        ["unknown-command"] = recorded => new(3, "", recorded.Output),
        ["set-extra-args-ignored set"] = recorded => recorded with
        {
            Error = "etcdctl: warning: set takes only <key> <value>, and ignores the further words: quote a text with blanks\n",
        },
        ["unknown-flag"] = recorded => Refused(recorded, "flag provided but not defined: -frob"),
        ["set-ttl-bad"] = recorded => Refused(recorded, "invalid value \"abc\" for flag -ttl: parse error"),
        ["timeout-flags"] = recorded => Refused(recorded, "invalid value \"bogus\" for flag -timeout: time: invalid duration \"bogus\""),
    };

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Etcdctl_prints_as_recorded()
    {
        var (daemon, url) = await Daemon.StartEtcdAsync(_directory["m"]);
        await using (daemon)
        {
            await Assert.AllAsync(RecordedCases.Read<EtcdctlCase>("etcdctl.json"), recorded => ReplayAsync(recorded, url));
        }
    }

    private async Task ReplayAsync(EtcdctlCase replayed, string etcd)
    {
        var placeholders = await Placeholders.CreateAsync(etcd);
        placeholders.Set("E", etcd);
        placeholders.Set("T", _directory.Path);
        var started = new Dictionary<string, CapturedProcess>();
        var compared = new List<(string Recorded, string Observed, string Step)>();
        foreach (var step in replayed.Steps)
        {
            await Task.Delay(TimeSpan.FromSeconds(step.WaitSeconds));
            if (step.Start is { } id)
            {
                int watchers = await CountWatchersAsync(etcd);
                started.Add(id, Run(step, placeholders));
                await UntilAsync(async () => await CountWatchersAsync(etcd) > watchers);
                continue;
            }

            using var process = step.Await is { } begun ? started[begun] : Run(step, placeholders);
            if (step.Signal is { } signal)
            {
                await UntilAsync(() => Task.FromResult(Neutral(process.Output, placeholders) == step.Expect.Output && Neutral(process.Error, placeholders) == step.Expect.Error));
                await process.SignalAsync(signal);
            }

            int exitCode = await process.EndAsync();

            // A correction is for a whole case, or for its steps with one command.
            var correct = _corrections.GetValueOrDefault(replayed.Name)
                ?? _corrections.GetValueOrDefault($"{replayed.Name} {step.Arguments?.FirstOrDefault()}");
            var expected = correct is null ? step.Expect : correct(step.Expect);
            compared.Add((
                Text(expected.ExitCode, expected.Output, expected.Error),
                Text(exitCode, Neutral(process.Output, placeholders), expected.Error is null ? null : Neutral(process.Error, placeholders)),
                string.Join(' ', step.Arguments ?? ["await", step.Await!])));
        }

        // All steps run before the comparison, because the last steps undo changes of the first ones, such as the need for a password.
        using var removed = await Daemon.Http.DeleteAsync(new Uri(placeholders.Fill("${E}/v2/keys${P}?recursive=true")));
        Assert.All(compared, pair => RecordedTime.AssertSame(pair.Recorded, pair.Observed, pair.Step));
    }

    /// <summary>The other steps of the case stay as recorded.</summary>
    private static Printed Refused(Printed recorded, string reason) =>
        recorded.Output.StartsWith("Incorrect Usage.", StringComparison.Ordinal)
            ? new(1, recorded.Output, $"etcdctl: {reason}\n")
            : recorded;

    private static CapturedProcess Run(EtcdctlStep step, Placeholders placeholders)
    {
        var environment = new Dictionary<string, string?> { ["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin", ["HOME"] = "/nonexistent", ["ETCDCTL_ENDPOINTS"] = placeholders.Fill("${E}") };
        foreach (var (name, value) in step.Environment ?? [])
        {
            environment[name] = value is null ? null : placeholders.Fill(value);
        }

        // On a busy machine the hash of a password takes longer than the second that etcdctl waits by default.
        return new(
            Published.Link("etcdctl"),
            ["--timeout", "30s", "--total-timeout", "60s", .. step.Arguments!.Select(placeholders.Fill)],
            environment.Where(variable => variable.Value is not null).Select(variable => KeyValuePair.Create(variable.Key, variable.Value!)),
            step.Input ?? "");
    }

    private static async Task<int> CountWatchersAsync(string etcd)
    {
        string counts = await Daemon.Http.GetStringAsync(new Uri($"{etcd}/v2/stats/store"));
        return JsonNode.Parse(counts)!["watchers"]!.GetValue<int>();
    }

    /// <summary>Returns after ten seconds in any case. The comparison then shows what is missing.</summary>
    private static async Task UntilAsync(Func<Task<bool>> condition)
    {
        for (var waited = Stopwatch.StartNew(); waited.Elapsed < TimeSpan.FromSeconds(10) && !await condition();)
        {
            await Task.Delay(20);
        }
    }

    private string Neutral(string printed, Placeholders placeholders)
    {
        string etcd = placeholders.Fill("${E}");
        printed = printed.Replace(Published.Link("etcdctl"), "${CTL}", StringComparison.Ordinal)
            .Replace(etcd, "${E}", StringComparison.Ordinal)
            .Replace(new Uri(etcd).Authority, "${H}", StringComparison.Ordinal)
            .Replace(_directory.Path, "${T}", StringComparison.Ordinal);
        printed = JsonIndex().Replace(placeholders.Mask(printed), index => $"{index.Groups[1].Value}\"{placeholders.Relative(index.Groups[2].Value)}\"");
        printed = PrintedIndex().Replace(printed, index => placeholders.Relative(index.Value));
        printed = Expiration().Replace(printed, "\"expiration\":\"@expiration\"");
        printed = MemberId().Replace(printed, "@id");
        return Member().Replace(printed, "name=@name peerURLs=@urls clientURLs=@urls");
    }

    private static string Text(int exitCode, string output, string? error) => $"{exitCode}\n{output}\n{error}";

    [GeneratedRegex("(\"(?:createdIndex|modifiedIndex|index)\":)([0-9]+)")]
    private static partial Regex JsonIndex();

    /// <summary>Matches the number in <c>Created-Index: 7</c>, and the one after an error: <c>(/a) [7]</c>.</summary>
    [GeneratedRegex(@"(?<=^(Created-|Modified-)?Index: |\) \[)\d+(?=\]?$)", RegexOptions.Multiline)]
    private static partial Regex PrintedIndex();

    [GeneratedRegex("\"expiration\":\"[0-9]{4}-[^\"]*Z\"")]
    private static partial Regex Expiration();

    [GeneratedRegex(@"\b[0-9a-f]{13,16}\b")]
    private static partial Regex MemberId();

    [GeneratedRegex(@"name=\S+ peerURLs=\S+ clientURLs=\S+")]
    private static partial Regex Member();

    private sealed record EtcdctlCase(string Name, EtcdctlStep[] Steps);

    private sealed record EtcdctlStep(
        double WaitSeconds, string[]? Arguments, string? Input, Dictionary<string, string?>? Environment, string? Start, string? Await, string? Signal, Printed Expect);

    private sealed record Printed(int ExitCode, string Output, string? Error);
}
