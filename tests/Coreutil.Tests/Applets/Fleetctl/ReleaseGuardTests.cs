using System.Collections.Concurrent;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Releases;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/compatibility.md, "Releases in one cluster".
public sealed class ReleaseGuardTests
{
    private const string Question = "GET x-availability";
    private const string Rule = "at most two adjacent releases";

    // What the answer to the question has besides its required fields. Null: fleet 1.0, which lacks the route.
    private const string OfPrevious = """, "hasOperations": true, "revision": 7, "isolatesPreviews": true""";
    private const string OfEarlier = """, "hasOperations": true, "revision": 7""";

    private readonly ConcurrentQueue<string> _requests = new();
    private readonly Screen _screen = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public static TheoryData<string?> Adjacent => [(string?)null, OfPrevious, Stating(0), Stating(1)];

    public static TheoryData<string, string> Distant => new()
    {
        { OfEarlier, "first bring all machines to" },
        { Stating(-2), "first bring all machines to" },
        { Stating(2), ": install " },
    };

    [Theory]
    [MemberData(nameof(Adjacent))]
    public async Task A_command_asks_once_and_changes_an_adjacent_release_or_upstream_fleet(string? fields)
    {
        Assert.Equal(0, await TypeAsync(fields, "destroy --no-block a b"));

        string[] sent = [.. _requests.Where(IsQuestionOrChange)];
        Assert.Equal([Question, "POST x-queue/cancel"], sent[..2]);
        Assert.Equal(["DELETE units/a.service", "DELETE units/b.service"], sent[2..].Order(StringComparer.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Distant))]
    public async Task A_distant_fleetd_gets_no_change(string fields, string step)
    {
        Assert.Equal(1, await TypeAsync(fields, "destroy --no-block a b"));

        _screen.Error.Says(Rule);
        _screen.Error.Says(step);
        Assert.All(_requests.Where(IsQuestionOrChange), request => Assert.Equal(Question, request));
    }

    [Fact]
    public async Task A_command_that_reads_does_not_ask()
    {
        Assert.Equal(0, await TypeAsync(OfEarlier, "list-unit-files"));

        _screen.Output.Says("a.service");
        Assert.DoesNotContain(Question, _requests);
    }

    [Fact]
    public void Our_answer_has_the_version_and_what_the_previous_fleetctl_reads()
    {
        var answer = JsonSerializer.SerializeToElement(Availability.Of(RegistrySnapshot.Empty), OperationsApiJson.Default.Availability);

        Assert.Equal(ProgramVersion.Current, answer.GetProperty("version").GetString());
        Assert.Equal(PreviousRelease.Revision, answer.GetProperty("revision").GetInt32());
        Assert.True(answer.GetProperty("isolatesPreviews").GetBoolean());
        Assert.False(answer.GetProperty("hasOperations").GetBoolean());
    }

    [Theory]
    [InlineData(true, -1, true)]
    [InlineData(true, -2, false)]
    [InlineData(true, 2, false)]
    [InlineData(false, -2, true)]
    public void With_the_driver_etcd_the_living_machines_count(bool isNative, int distance, bool isChanged)
    {
        using var fleet = new ScriptedFleet();
        fleet.Start(ScriptedFleet.Text("v"), "a");
        var api = new RegistryApi(fleet.Store, fleet.Paths, fleet.Time, _ => Task.FromResult(Read()));
        var context = _screen.Context with { Time = fleet.Time };

        fleet.Do(async cancel => Assert.Equal(0, await api.TypeAsync("list-units", context, cancel)));
        fleet.Do(async cancel => Assert.Equal(isChanged ? 0 : 1, await api.TypeAsync("stop --no-block a", context, cancel)));

        Assert.Equal(isChanged, fleet.Registry.Jobs["a.service"].TargetState != TargetState.Launched);
        Assert.Equal(!isChanged, _screen.Error.Contains(Rule, StringComparison.Ordinal));

        RegistrySnapshot Read()
        {
            var machines = fleet.Registry.Machines;
            return fleet.Registry with { Machines = machines.SetItems(machines.Values.ToDictionary(machine => machine.Id, Change)) };
        }

        MachineState Change(MachineState machine) => machine with { IsNative = isNative, CoreutilVersion = VersionAt(distance) };
    }

    private static string VersionAt(int distance)
    {
        var own = Version.Parse(ProgramVersion.Current);
        return $"{own.Major}.{own.Minor + distance}.0";
    }

    private static string Stating(int distance) => $"""{OfPrevious}, "version": "{VersionAt(distance)}" """;

    private static bool IsQuestionOrChange(string request) =>
        request == Question || !(request.StartsWith("GET ", StringComparison.Ordinal) || request == "POST x-admission");

    private async Task<int> TypeAsync(string? fields, string line)
    {
        await using var server = await LoopbackServer.StartAsync(http => AnswerAsync(http, fields));
        using var api = new FleetApiClient(server.Url);
        return await api.TypeAsync(line, _screen.Context, Cancel);
    }

    private Task AnswerAsync(HttpContext http, string? fields)
    {
        string request = $"{http.Request.Method} {http.Request.Path.Value!["/fleet/v1/".Length..]}";
        _requests.Enqueue(request);
        string? answer = request switch
        {
            Question when fields is not null => $$"""{ "unavailable": [], "hasRestarts": true{{fields}} }""",
            "GET units" => $$"""{ "units": [{{UnitOf("a")}}, {{UnitOf("b")}}] }""",
            "GET units/a.service" => UnitOf("a"),
            "GET units/b.service" => UnitOf("b"),
            "GET machines" or "GET state" or "DELETE units/a.service" or "DELETE units/b.service" => "{}",
            _ => null,
        };
        http.Response.StatusCode = answer is null ? StatusCodes.Status404NotFound : StatusCodes.Status200OK;
        return http.Response.WriteAsync(answer ?? """{"error":{"code":404,"message":""}}""", http.RequestAborted);

        static string UnitOf(string name) => $$"""{ "name": "{{name}}.service", "desiredState": "inactive", "currentState": "inactive" }""";
    }
}
