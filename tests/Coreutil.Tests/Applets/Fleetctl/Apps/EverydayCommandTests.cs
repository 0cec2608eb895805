using System.Diagnostics;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Overview;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// fleetctl(1): apps, history, the JSON of deploy and why, and completion.
public sealed class EverydayCommandTests : IDisposable
{
    private const string Site = "Instances=2\nPort=auto\nRoute=http://shop.test\nCredential=key";

    private readonly ScriptedFleet _fleet = new();

    public EverydayCommandTests()
    {
        _fleet.SetSecret("key", "1");
        _fleet.Type(Deploy("web"));
    }

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Apps_has_the_state_the_addresses_and_the_last_good_release()
    {
        _fleet.SetSecret("key", "2");
        _fleet.Expect(1, Deploy("false"));
        Assert.Matches(@"shop\s+running\s+2/2\s+1\s+-\s+http://shop.test\n", _fleet.Type("apps"));

        _fleet.Type("stop --app shop web");
        _fleet.Pass(10);
        Assert.Equal("stopped", (string?)JsonOf("apps")[0]!["state"]);
    }

    [Theory]
    [InlineData("web", "", "unchanged", null)]
    [InlineData("next", "--dry-run", "planned", null)]
    [InlineData("next", "", "done", 2)]
    [InlineData("false", "", "restored", 2)]
    public void The_output_of_a_deployment_is_only_its_JSON(string program, string option, string state, int? number)
    {
        var result = JsonOf($"{Deploy(program)} {option}");

        Assert.Equal((state, number, program == "false"), ((string?)result["state"], (int?)result["number"], result["error"] is not null));
    }

    [Fact]
    public void Why_has_an_object_for_each_unit() =>
        Assert.Equal(["shop-web@1.service", "shop-web@2.service"], JsonOf("why --app shop").AsArray().Select(one => (string?)one!["name"]));

    [Fact]
    public void The_commit_and_the_message_are_in_the_history_and_in_no_hash()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/git"), "git is not installed");
        string line = Deploy("next");
        const string Commit = "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm a";
        using (var git = Process.Start("/bin/sh", ["-c", $"cd {line.Split(' ')[^1]} && {Commit}"]))
        {
            git.WaitForExit();
        }

        _fleet.Type($"{line} --message \"Fix it\nA body\"");
        _fleet.Type($"{line} --message other").Says("Nothing to do");
        _fleet.Type($"{Deploy("edited")} --message {new string('x', 199)}😀");

        Assert.Matches("^[0-9a-f]{7} Fix it$", Labels(2));
        Assert.Matches("^[0-9a-f]{7}-dirty x{199}$", Labels(3));
        Assert.DoesNotContain("Fix it", _fleet.Type("history"), StringComparison.Ordinal);

        string Labels(int number) => $"{JsonOf($"history {number}")[0]!["commit"]} {JsonOf($"history {number}")[0]!["message"]}";
    }

    [Theory]
    [SlowTest]
    [InlineData("logs shop-web@1", "shop-web@1.service")]
    [InlineData("logs  --app=shop web@1 web@2", "web@2.service")]
    [InlineData("deploy --app s", "shop")]
    [InlineData("logs -f --app=", "shop")]
    [InlineData("secret rm ", "key")]
    [InlineData("secret set key ", "")]
    [InlineData("exec -it shop-web@1", "shop-web@1.service")]
    [InlineData("exec shop-web@1 sh", "")]
    [InlineData("logs --since sh", "")]
    [InlineData("deploy sh", "")]
    [InlineData("reboot m1 m2", "m2")]
    [InlineData("data move shop-db m3", "m3")]
    public void Completion_offers_the_live_names_of_its_place(string line, string names) =>
        Assert.Equal(names, _fleet.Type($"x-complete -- \"fleetctl {line}\"").Trim());

    [Fact]
    public void Completion_gives_a_silent_cluster_up()
    {
        _fleet.ReadDelay = TimeSpan.FromMinutes(5);
        var begun = _fleet.Now;

        Assert.Empty(_fleet.Type("x-complete -- \"fleetctl logs s\""));
        Assert.InRange((_fleet.Now - begun).TotalSeconds, 2, 3);
    }

    [Fact]
    public void An_instance_needs_no_attention_while_a_deployment_replaces_it()
    {
        var (exit, _) = _fleet.Begin($"{Deploy("next")} --surge", TestContext.Current.CancellationToken);
        var starting = new List<UnitRow>();
        _fleet.Until(
            () =>
            {
                starting.AddRange(Survey.RowsOf(_fleet.Registry).Units.Where(unit => unit.IsWanted && unit.State != UnitRow.Running));
                return exit.IsCompleted;
            },
            step: 0.05);

        Assert.NotEmpty(starting);
        Assert.All(starting, unit => Assert.True(unit.IsChanging, $"{unit}"));
    }

    private string Deploy(string program) => $"deploy --app shop {_fleet.Folder(("web@", Text(program, Site)))}";

    private JsonNode JsonOf(string line)
    {
        var (exit, screen) = _fleet.Begin($"{line} -o json");
        _fleet.Until(() => exit.IsCompleted);
        return JsonNode.Parse(screen.Output)!;
    }
}
