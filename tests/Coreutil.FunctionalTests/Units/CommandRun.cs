using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>One line in the table of commands. If the managers differ, it contains the reason, and perhaps the output of unitctl.</summary>
internal sealed record CommandLine(int Number, string Text, string? Difference, string? Ours)
{
    public static ImmutableArray<CommandLine> ReadAll()
    {
        const string differs = "# differs ";
        const string ours = "# ours ";
        string[] lines = File.ReadAllLines(CommandRun.Source("commands"));
        return
        [
            .. lines.Index().Where(line => line.Item.Length > 0 && line.Item[0] is not ('#' or '!'))
                .Select(line => new CommandLine(line.Index + 1, line.Item, Said(line.Index - 2, differs), Said(line.Index - 1, ours))),
        ];

        string? Said(int index, string what) => lines[index].StartsWith(what, StringComparison.Ordinal) ? lines[index][what.Length..] : null;
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Number}: {Text}");
}

/// <summary>Runs the same unit files under systemd and under unitd in one host, and every command with systemctl and unitctl.</summary>
public sealed class CommandRun : IAsyncLifetime
{
    private readonly TemporaryDirectory _directory = new();
    private readonly Dictionary<(string Manager, int Number), Outcome> _outcomes = [];

    internal static ImmutableArray<CommandLine> Commands { get; } = CommandLine.ReadAll();

    internal static string Source(string file) => Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Units", "Commands", file);

    internal Outcome Of(string manager, CommandLine command) => _outcomes[(manager, command.Number)];

    public async ValueTask InitializeAsync()
    {
        using var time = new FixtureTime(typeof(CommandComparisonTests));
        if (!NspawnHost.IsPossible)
        {
            return;
        }

        await using var host = await NspawnHost.StartAsync(_directory["host"], upper => Task.Run(() => Prepare(upper)));
        await host.StartInsideAsync("unshare --mount --propagation private /t/bin/coreutil unitd --state-dir /run/unitd --unit-path /t/unitd/units 2>/t/unitd/log");
        await host.RunAsync("until /t/bin/coreutil unitctl --state-dir /run/unitd list-units >/dev/null; do sleep 0.1; done");
        await Task.WhenAll(((string[])["systemd", "unitd"]).Select(manager => host.RunAsync($"/t/bin/compare {manager}", TimeSpan.FromMinutes(9))));
        foreach (string manager in (string[])["systemd", "unitd"])
        {
            string results = host.Inside($"/t/{manager}/results");
            Assert.True(File.Exists($"{results}/ended"), $"the commands for {manager} did not come to an end");
            var printed = Directory.EnumerateFiles(results, "*.out").SelectMany(File.ReadLines);
            string? timeout = printed.FirstOrDefault(line => line.StartsWith("TIMED OUT", StringComparison.Ordinal));
            Assert.True(timeout is null, $"{manager} did not reach a state that Commands/commands waits for: {timeout}");
            foreach (int number in Commands.Select(command => command.Number))
            {
                _outcomes[(manager, number)] = new(
                    int.Parse(File.ReadAllText($"{results}/{number}.code"), CultureInfo.InvariantCulture), File.ReadAllText($"{results}/{number}.out"), File.ReadAllText($"{results}/{number}.err"));
            }
        }
    }

    public ValueTask DisposeAsync()
    {
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>systemd reads its unit files from the directory for packages. The links in /etc then correspond to those in unitd's unit path.</summary>
    private static void Prepare(string upper)
    {
        string tools = Path.Combine(upper, "t", "bin");
        Directory.CreateDirectory(tools);
        File.Copy(Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Units", "Host", "compare"), Path.Combine(tools, "compare"));
        File.Copy(Published.Binary, Path.Combine(tools, "coreutil"));
        File.Copy(Source("commands"), Path.Combine(upper, "t", "commands"));
        Write("systemd", Path.Combine(upper, "usr", "local", "lib", "systemd", "system"), number: "1");
        Write("unitd", Path.Combine(upper, "t", "unitd", "units"), number: "2");

        void Write(string manager, string units, string number)
        {
            Directory.CreateDirectory(Path.Combine(upper, "t", manager));
            foreach (string file in Directory.EnumerateFiles(Source("Units"), "*", SearchOption.AllDirectories))
            {
                string copy = Path.Combine(units, Path.GetRelativePath(Source("Units"), file));
                Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
                File.WriteAllText(copy, File.ReadAllText(file).Replace("@N@", number, StringComparison.Ordinal));
            }

            File.CreateSymbolicLink(Path.Combine(units, "z-masked.service"), "/dev/null");
        }
    }
}
