using System.Net.Sockets;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Cluster.Tokens;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Releases;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Tokens;

public sealed class WorkerTokensTests : PreparedMember
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    [Fact]
    public async Task A_token_that_no_fleetd_serves_is_taken_back()
    {
        await StartAsync();

        var creation = new WorkerTokens(Place, Store, Time).CreateAsync(_hour, new("", ""), allowsRoot: false, Cancel);

        Assert.Matches("no token was created", await RefusalOfAsync(Time.PassUntilAsync(creation, TimeSpan.FromSeconds(10))));
        Assert.Empty((await ReadRosterAsync()).TokensAt(Time.GetUtcNow()));
    }

    [Fact]
    public async Task The_daemon_of_setup_closes_its_port_when_the_token_is_revoked()
    {
        await StartAsync();
        var roster = new RosterWatch(Files.Roster!);
        var token = new WorkerToken("ab", DateTimeOffset.MaxValue, ["a"]);
        await Store.Roster.AddAsync(token, _hour, Cancel);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var running = Task.WhenAll(
            roster.RunAsync(Store.Keys, Store.Http, Store.Paths, TimeProvider.System, stop.Token),
            SetupTokens.RunAsync(Place, roster, NullLogger.Instance, TimeProvider.System, stop.Token));
        await UntilPortIsAsync(PortState.Open);

        await Store.Roster.RevokeAsync(token, Cancel);

        await UntilPortIsAsync(PortState.Closed);
        await stop.CancelAsync();
        await running.EndAsync();
    }

    [Theory]
    [InlineData("port")]
    [InlineData("file")]
    [InlineData("store")]
    public async Task A_failure_is_logged_once_and_tried_again(string cause)
    {
        Exception failure = cause switch
        {
            "port" => new JoinException("busy"),
            "file" => new IOException("busy"),
            _ => new EtcdUnavailableException(["busy"]),
        };
        var log = new RecordedLog();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var running = TokenWatch.RunAsync(new(Files.Roster!), _ => throw failure, log, Time, stop.Token);

        await Time.PassAsync(TimeSpan.FromSeconds(1));
        await Time.PassAsync(TimeSpan.FromSeconds(1));

        Assert.Equal(1, log.Count("busy"));
        await stop.CancelAsync();
        await running.EndAsync();
    }

    [Fact]
    public async Task A_member_serves_a_token_that_names_it_until_that_expires()
    {
        await StartAsync();
        var (roster, served) = (new RosterWatch(Files.Roster!), new List<bool>());
        await Store.Roster.AddAsync(new("ab", Time.GetUtcNow().AddSeconds(1), ["other", "a"]), _hour, Cancel);
        await Store.Roster.AddAsync(new("cd", DateTimeOffset.MaxValue, ["other"]), _hour, Cancel);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var read = roster.Changed;
        var following = roster.RunAsync(Store.Keys, Store.Http, Store.Paths, TimeProvider.System, stop.Token);
        await read.Soon();

        var serving = TokenWatch.RunAsync(roster, ServeAsync, NullLogger.Instance, Time, stop.Token);
        await Time.PassAsync(TimeSpan.FromSeconds(1));
        await Eventually.IsTrueAsync(() => served.Count > 1, "the expiry is not noticed");
        await stop.CancelAsync();
        await Task.WhenAll(following, serving).EndAsync();

        Assert.Equal([true, false], served);

        Task ServeAsync(bool hasToken)
        {
            served.Add(hasToken);
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task With_consent_a_token_for_an_external_etcd_names_this_member_and_two_others()
    {
        await StartAsync();
        ExternalEtcd.Save(new($"{Etcd.Url}"), Files.EtcdDirectory);
        using var port = new TcpListener(Member.Address, Member.JoinPort);
        port.Start();
        foreach (string id in (string[])["0", "b", "c"])
        {
            await Store.Roster.WriteAsync(MachineNamed(id).AsHost(id, MachineKey.Make()), Cancel);
        }

        var created = await new WorkerTokens(Place, Store, Time).CreateAsync(_hour, new("", ""), allowsRoot: true, Cancel).Soon();

        Assert.Equal(["a", "0", "b"], created.Stored.Members);
        Assert.Equal(Time.GetUtcNow() + _hour, created.Stored.Expires);
    }

    [Fact]
    public async Task No_token_is_created_while_a_member_would_ignore_its_limits()
    {
        await StartAsync();
        await Store.Roster.WriteAsync(MachineNamed("b").AsHost("b", MachineKey.Make()), Cancel);
        string machine = $$"""{"PublicIP":"10.0.0.2","x-instance":"1","x-version":"{{PreviousRelease.Version}}"}""";
        await Store.Keys.SetAsync(Store.Paths.MachineObject("b"), machine, new(), Cancel);

        var creation = new WorkerTokens(Place, Store, Time).CreateAsync(_hour, new("", ""), allowsRoot: false, Cancel).Soon();

        var refusal = await Assert.ThrowsAsync<JoinException>(() => creation);
        Assert.Contains("upgrade all members first", refusal.Message, StringComparison.Ordinal);
    }

    private Task UntilPortIsAsync(PortState state) =>
        TestNodes.UntilAsync(async () => await HostProbe.AskAsync(new($"https://127.0.0.1:{Member.JoinPort}"), Cancel) == state);
}
