using System.CommandLine;
using Coreutil.Applets.Fleetctl;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Shared;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.Tests.Fleet.Simulation.Users;

/// <summary>Runs the random user on simulated machines (tests/Shared/Users/README.md).</summary>
public sealed class RandomUserTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 10;
    private const int SeedsAtMost = 200;

    private static readonly string[] _readingCommands =
    [
        "cat", "data list", "help", "history", "journal", "list-machines", "list-timers", "list-unit-files", "list-units", "logs",
        "secret list", "status", "top", "verify", "version", "why",
    ];

    private static readonly Dictionary<string, string> _leftOut = new()
    {
        ["adopt"] = "needs a store that has lost its data, which FleetWorld has",
        ["exec"] = "runs a program, and changes no unit",
        ["ssh"] = "runs a program, and changes no unit",
        ["fd-forward"] = "only carries the requests of other commands",
        ["import"] = "writes only local files",
        ["CredentialVersion="] = "fleet writes it",
        ["Fetch="] = "needs a server or members with files, which RetriesWorld and UploadsWorld have",
        ["ImageLogin="] = "needs an image registry",
        ["MembersOnly="] = "needs a roster, which simulated machines lack",
        ["RouteCertificate="] = "only a real ingress reads it",
    };

    [Fact]
    public void No_seed_loses_data_repeats_a_job_or_reports_a_false_success()
    {
        int from = TestSetting.Of("COREUTIL_USERS_FROM", 1);
        int seeds = TestSetting.Of("COREUTIL_USERS_SEEDS", SeedsByDefault);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = TestSetting.Of("COREUTIL_USERS_CORES", 1) };
        var results = new SeedResults("user");
        Parallel.For(from, from + seeds, cores, seed =>
        {
            List<string>? trace = seeds == 1 ? [] : null;
            results.Add(seed, UserWorld.Run(seed, trace: trace), string.Join('\n', trace ?? []));
        });

        results.AssertNoneFailed(output);
    }

    [Fact]
    public void The_user_succeeds_with_each_changing_command_and_each_setting()
    {
        var commands = FleetctlApplet.CreateCommand(new(new Screen().Context)).Subcommands.SelectMany(NamesOf);
        var missing = commands.Concat(XFleetTable.Rows.Select(row => $"{row.Name}=")).ToHashSet();
        Assert.All(_readingCommands.Concat(_leftOut.Keys), name => Assert.True(missing.Remove(name), $"{name} does not exist"));

        for (int seed = 1; seed <= SeedsAtMost && missing.Count > 0; seed++)
        {
            foreach (var order in UserWorld.Run(seed).Steps.Where(step => step.Exit == 0).Select(step => step.Order))
            {
                missing.RemoveWhere(name => name == order.Verb || order.Files.Any(file => file.Content.Has($"\n{name}")));
            }

            output.WriteLine($"missing after seed {seed}: {string.Join(", ", missing)}");
        }

        Assert.True(missing.Count == 0, $"add to the random user, or to the list of this test: {string.Join(", ", missing)}");
    }

    [Theory]
    [InlineData(nameof(Mistake.StopTheNeighbours), "neighbour:")]
    [InlineData(nameof(Mistake.PassEveryCheck), "endpoint:")]
    [InlineData(nameof(Mistake.KeepOldCredentials), "result:")]
    [InlineData(nameof(Mistake.IgnoreConditions), "twice:")]
    [InlineData(nameof(Mistake.LoseTheDisk), "silent:")]
    public void The_user_detects_a_planted_mistake(string mistake, string fault, int first = 1)
    {
        int caught = Enumerable.Range(first, SeedsAtMost)
            .FirstOrDefault(seed => UserWorld.Run(seed, Enum.Parse<Mistake>(mistake)).Faults.Exists(one => one.Has(fault)));

        Assert.True(caught > 0, $"no seed reveals {mistake}");
        output.WriteLine($"{mistake} is caught by seed {caught}");
    }

    private static IEnumerable<string> NamesOf(Command command) =>
        command.Subcommands.Select(inner => $"{command.Name} {inner.Name}").DefaultIfEmpty(command.Name);
}
