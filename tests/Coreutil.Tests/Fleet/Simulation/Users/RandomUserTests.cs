using System.CommandLine;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Shared;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.Tests.Fleet.Simulation.Users;

/// <summary>Runs the random user on simulated machines (tests/Shared/Users/README.md).</summary>
public sealed class RandomUserTests(ITestOutputHelper output)
{
    private const int SeedsByDefault = 2;
    private const int SeedsAtMost = 200;
    private const int SeedsOfReport = 50;

    /// <summary>Together they use all commands and settings. After a change of the user, the test may need further seeds.</summary>
    private static readonly int[] _variedSeeds = [5, 261, 416, 426];

    private static readonly string[] _readingCommands =
    [
        "cat", "data list", "help", "history", "journal", "list-machines", "list-timers", "list-unit-files", "list-units", "logs",
        "secret list", "status", "top", "verify", "version", "why",
    ];

    private static readonly Dictionary<string, string> _leftOut = new()
    {
        ["adopt"] = "needs a store that has lost its data, which FleetWorld has",
        ["alerts enable"] = "needs a receiver, which AlertLoopTests has, and changes no unit",
        ["dashboard"] = "opens a port, and changes no unit",
        ["forward"] = "opens a port, and changes no unit",
        ["alerts disable"] = "only undoes alerts enable",
        ["retry-certificate"] = "needs a CA, which CertificateBench has, and changes no unit",
        ["exec"] = "runs a program, and changes no unit",
        ["ssh"] = "runs a program, and changes no unit",
        ["fd-forward"] = "only carries the requests of other commands",
        ["import"] = "writes only local files",
        ["setup"] = "needs real hosts",
        ["apps"] = "only reads",
        ["x-complete"] = "only reads",
        ["CheckPrimary="] = "needs a program that promotes its standbys, which ReplicatedFleet has",
        ["CredentialVersion="] = "fleet writes it",
        ["Fetch="] = "needs a server or members with files, which RetriesWorld and UploadsWorld have",
        ["ImageLogin="] = "needs an image registry",
        ["MembersOnly="] = "needs a roster, which simulated machines lack",
        ["PrivatePorts="] = "only a machine's packet filter reads it",
        ["RouteErrorPage="] = "only a real ingress reads it",
        ["RouteCertificate="] = "only a real ingress reads it",
    };

    [Fact]
    public void No_seed_loses_data_repeats_a_job_or_reports_a_false_success()
    {
        int from = TestSetting.Of("COREUTIL_USERS_FROM", 1);
        int seeds = TestSetting.Of("COREUTIL_USERS_SEEDS", SeedsByDefault);
        int stride = TestSetting.Of("COREUTIL_USERS_STRIDE", 1);
        var cores = new ParallelOptions { MaxDegreeOfParallelism = TestSetting.Of("COREUTIL_USERS_CORES", 1) };
        var results = new SeedResults("user");
        int done = 0;
        Parallel.For(0, seeds, cores, index =>
        {
            int seed = from + (index * stride);
            List<string>? trace = seeds == 1 ? [] : null;
            results.Add(seed, UserWorld.Run(seed, trace: trace), string.Join('\n', trace ?? []));
            int count = Interlocked.Increment(ref done);
            if (count % SeedsOfReport == 0)
            {
                output.WriteLine($"{count} of {seeds} seeds have run");
            }
        });

        results.AssertNoneFailed(output);
    }

    [Fact]
    [SlowTest]
    public void The_user_succeeds_with_each_changing_command_and_each_setting()
    {
        var commands = FleetctlApplet.CreateCommand(new(new Screen().Context)).Subcommands.SelectMany(NamesOf);
        var missing = commands.Concat(XFleetTable.Rows.Select(row => $"{row.Name}=")).ToHashSet();
        Assert.All(_readingCommands.Concat(_leftOut.Keys), name => Assert.True(missing.Remove(name), $"{name} does not exist"));

        foreach (int seed in _variedSeeds.Union(Enumerable.Range(1, SeedsAtMost)).TakeWhile(_ => missing.Count > 0))
        {
            var session = UserWorld.Run(seed, isAlone: true);
            Assert.True(session.Faults.Count == 0, $"seed {seed}:\n{session.Transcript}");
            foreach (var order in session.Steps.Where(step => step.Exit == 0).Select(step => step.Order))
            {
                missing.RemoveWhere(name => name == order.Verb || order.Files.Any(file => file.Content.Has($"\n{name}")));
            }
        }

        Assert.True(missing.Count == 0, $"add to the random user, or to the list of this test: {string.Join(", ", missing)}");
    }

    /// <param name="first">A seed that reveals the mistake at once. After a change of the user, a later one may be needed.</param>
    [Theory]
    [SlowTest]
    [InlineData(nameof(Mistake.StopTheNeighbours), "neighbour:", 5)]
    [InlineData(nameof(Mistake.PassEveryCheck), "endpoint:", 230)]
    [InlineData(nameof(Mistake.KeepOldCredentials), "result:", 229)]
    [InlineData(nameof(Mistake.IgnoreConditions), "twice:", 6)]
    [InlineData(nameof(Mistake.LoseTheDisk), "silent:", 5)]
    [Lengthy]
    public void The_user_detects_a_planted_mistake(string mistake, string fault, int first)
    {
        int caught = Enumerable.Range(first, SeedsAtMost)
            .FirstOrDefault(seed => UserWorld.Run(seed, Enum.Parse<Mistake>(mistake), isAlone: true).Faults.Exists(one => one.Has(fault)));

        Assert.True(caught > 0, $"no seed reveals {mistake}");
        output.WriteLine($"{mistake} is caught by seed {caught}");
    }

    private static IEnumerable<string> NamesOf(Command command) =>
        command.Subcommands.Select(inner => $"{command.Name} {inner.Name}").DefaultIfEmpty(command.Name);
}
