using System.Text.RegularExpressions;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Fleet.Api.OpenApi;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Callers;

// The tables of docs/reference/security.md, as callers.txt spells them out for each route.
public sealed partial class CallerTableTests
{
    private readonly List<RouteRow> _rows = RouteRow.ReadTable();

    [Fact]
    [SlowTest]
    public async Task Each_route_admits_the_callers_of_its_row_and_no_others()
    {
        await using var site = new CallerSite();
        await site.StartAsync();
        Assert.All(_rows, row => Assert.True(site.Callers.ContainsKey(row.Server) || row.Admitted is ["everybody"], $"nobody asks {row}"));

        var faults = await AskAllAsync(site, hasLogins: false);
        await site.DemandLoginsAsync();
        faults.AddRange(await AskAllAsync(site, hasLogins: true));

        Assert.True(faults.Count == 0, string.Join('\n', faults));
    }

    [Fact]
    [SlowTest]
    public async Task Only_root_and_members_see_the_command_lines_of_a_unit_with_secrets()
    {
        await using var site = new CallerSite();
        await site.StartAsync();
        using var api = ApiOf(site.Member);
        await api.Secrets.StoreSecretAsync("pw", new("hunter2"u8.ToArray()), TestContext.Current.CancellationToken);
        var onMember = new UnitOption("X-Fleet", "MachineID", IdOf(site.Member));
        await StartUnitAsync(site.Member, "secret.service", onMember, new("X-Fleet", "CredentialEnvironment", "PW=pw"));
        await site.Nodes.UntilActiveAsync(site.Member, "secret.service");
        await StartUnitAsync(site.Member, "plain.service", onMember);

        foreach (string name in (string[])["root", "member", "worker", "on-worker", "read-only"])
        {
            var caller = site.Callers["fleet"].Single(caller => caller.Name == name);
            await UntilAsync(async () => (await StatusAsync(caller, "plain")).Contains(MemoryUnitd.CommandLine, StringComparison.Ordinal));
            string shown = name is "root" or "member" ? "/a --password ***" : "(hidden)";
            Assert.EndsWith($"7 {shown}\n", await StatusAsync(caller, "secret"), StringComparison.Ordinal);
        }

        static async Task<string> StatusAsync(Caller caller, string unit) =>
            (await caller.AskAsync(new("fleet", "GET", $"/fleet/v1/x-units/{unit}.service/status"))).Answer;
    }

    [Fact]
    public void Each_route_of_a_release_and_of_the_API_page_has_a_row()
    {
        var routes = RoutesOfReleases().Concat(RoutesOfPage()).Distinct();

        var missing = routes.Where(route => !_rows.Exists(row => row.Server == route.Server && row.Covers(route.Method, route.Pattern)));

        Assert.True(!missing.Any(), $"callers.txt lacks:\n{string.Join('\n', missing)}");
    }

    // JSON and gRPC run the same method, so a row for one of them is enough.
    [Fact]
    public void Each_method_of_v3_has_a_row()
    {
        string source = File.ReadAllText(Path.Combine(Repository.Root, "src/Coreutil.Etcd.Server/Api/V3/V3Methods.cs"));
        string[] ends = [.. MethodOfV3().Matches(source).Select(method => $"/{method.Groups["end"].Value}")];
        var rows = _rows.FindAll(row => row.Server is "v3" or "grpc");

        Assert.Equal(source.Split([" Unary(", " Stream(", " TwoWayStream("], StringSplitOptions.None).Length - 1, ends.Length);
        Assert.All(ends, end => Assert.Contains(rows, row => row.Pattern.EndsWith(end, StringComparison.Ordinal)));
    }

    // A new route is in no record before its release.
    [Theory]
    [InlineData("Coreutil.Etcd.Server/Api/ClientHandler.cs", "etcd")]
    [InlineData("Coreutil.Etcd.Server/Api/Peers/PeerHandler.cs", "etcd-peer")]
    [InlineData("Coreutil.Fleet/Api/Server/FleetApi.cs", "fleet")]
    public void Each_path_that_a_router_names_is_in_a_row(string file, string server)
    {
        string table = string.Join('\n', _rows.Where(row => row.Server == server));
        var named = QuotedPath().Matches(File.ReadAllText(Path.Combine(Repository.Root, "src", file)));

        Assert.NotEmpty(named);
        Assert.All(named, path => Assert.Contains(path.Value.Trim('"'), table, StringComparison.Ordinal));
    }

    private static IEnumerable<RouteRow> RoutesOfReleases()
    {
        string[] records = Directory.GetFiles(Path.Combine(Repository.Root, "tests/releases"), "answers.txt", SearchOption.AllDirectories);
        foreach (string line in records.SelectMany(File.ReadLines))
        {
            if (line.Split(' ') is ["route", var server, var method, var path, ..])
            {
                yield return new(server == "follower" ? "etcd" : server, method, path);
            }
        }
    }

    private static IEnumerable<RouteRow> RoutesOfPage() => ApiRoute.All.Select(route => new RouteRow("fleet", route.Method, route.Path));

    // The first path of a method, or else its name.
    [GeneratedRegex(@"(\[|PathsOf\()""(?<end>[a-z/-]+)""|/(?<end>\w+)"", \[\]")]
    private static partial Regex MethodOfV3();

    [GeneratedRegex("\"(/|x-)[A-Za-z0-9/-]+\"")]
    private static partial Regex QuotedPath();

    private async Task<List<string>> AskAllAsync(CallerSite site, bool hasLogins)
    {
        var faults = new List<string>();
        var clients = site.Callers.Values.SelectMany(all => all).Distinct().ToDictionary(caller => caller, caller => caller.Connect());
        int requests = 0;
        foreach (var row in _rows)
        {
            foreach (var caller in site.Callers.GetValueOrDefault(row.Server, []))
            {
                requests++;
                var (isAdmitted, answer) = await caller.AskAsync(row, clients[caller]);
                if (isAdmitted != row.Admitted.Contains(caller.Name))
                {
                    faults.Add($"{row} {(isAdmitted ? "admits" : "refuses")} {caller.Name}: {answer.ReplaceLineEndings(" ")}");
                }

                if (hasLogins && isAdmitted && row.Pattern is "/v2/auth/enable" or "/v3/auth/disable")
                {
                    await site.AsRootAsync("auth enable");
                }
            }
        }

        clients.Values.ToList().ForEach(client => client.Dispose());
        TestContext.Current.TestOutputHelper!.WriteLine($"{requests} requests for {_rows.Count} rows");
        return faults;
    }
}
